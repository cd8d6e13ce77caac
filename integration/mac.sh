#!/bin/bash
# mac.sh runs a command in namespaces that imitate a Mac's network: the loopback interface is called lo0 and has only the
# address 127.0.0.1, and the host name doesn't resolve. It needs iproute2, and root or user namespaces.
#
#   mac.sh [COMMAND...]   the default is `make test`, with all quick tests
set -euo pipefail
unset CDPATH
cd "$(dirname "${BASH_SOURCE[0]}")/.."
GO=${GO:-go}

if [ $# = 0 ]; then
  # The namespaces have no network, so download everything first. Go's test cache doesn't know about them either.
  integration/otp.sh --any > /dev/null
  $GO list -e -test -deps ./... ./integration/... > /dev/null
  # A test collects the licenses of the modules that the command needs on other systems.
  for system in darwin windows; do GOOS=$system $GO list -deps ./cmd/gonode > /dev/null; done
  export GOPROXY="file://$($GO env GOMODCACHE)/cache/download" GOSUMDB=off
  set -- env GONODE_TEST=quick make test GO="$GO" GOTEST="${GOTEST:-$GO test} -count=1"
fi

integration/require.sh ip iproute2
namespaces=(--net --uts)
[ "$(id -u)" = 0 ] || namespaces+=(--map-root-user)
exec unshare "${namespaces[@]}" sh -ec '
  ip link set lo name lo0 up
  ip address flush dev lo0
  ip address add 127.0.0.1/32 dev lo0
  hostname Office-MacBook.local
  exec "$@"' sh "$@"
