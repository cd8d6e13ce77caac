#!/bin/bash
# test.sh is `make test`: it runs the unit tests of the given packages, and then the basic tests with real nodes of one
# Erlang release. The second part runs even if the first one fails.
#
#   test.sh PACKAGE...
#
# By default, it leaves some tests to `make test-ci`; see selection.sh. If GONODE_TEST is set, it runs all tests whose requirements
# are met; see package needs. With GONODE_TEST=quick, those are the tests that need at most Erlang.
set -uo pipefail
unset CDPATH
cd "$(dirname "${BASH_SOURCE[0]}")/.."
GO=${GO:-go}
GOTEST=${GOTEST:-$GO test}
failed=
. integration/seed.sh
. integration/selection.sh

flags=(-parallel=8)
# Tests mostly wait, so a small machine can run more packages at once than it has cores.
[ "$(getconf _NPROCESSORS_ONLN)" -ge 4 ] || flags+=(-p=4)
# vet is left to `make lint`, because its first run checks every module that the tests import.
run() { $GOTEST -vet=off "$@" || failed=1; }

if [ -z "${GONODE_TEST:-}" ]; then
  subjects=(./integration/{cluster,protocol})
  selection=$(names "${basic_tests[@]}")
else
  # docs, demo and run mostly wait, so they run beside protocol, which keeps the machine busy.
  subjects=(./integration/{protocol,docs,demo,run,cluster,inspect,serve})
  selection=.
fi

echo "Running the unit tests. The first time, it takes minutes to compile them."

# On a new machine, download Erlang and the modules while Go compiles. Go errors are ignored here, because the tests
# report them.
work=$(mktemp -d) || exit
trap 'rm -rf "$work"' EXIT
integration/otp.sh --any > "$work/release" 2> "$work/log" &
erlang=$!
$GO list -test -deps "$@" "${subjects[@]}" > /dev/null &
modules=$!
$GO build net/http testing
wait $modules

if [ -z "${GONODE_TEST:-}" ]; then
  # `make test-ci` tests the examples, and `make lint` the rules in package house.
  # shellcheck disable=SC2046
  run "${flags[@]}" -skip "$(names "${large_tests[@]}")" $(except "$*" ./examples/... ./internal/testkit/house)
else
  run "${flags[@]}" "$@"
fi

wait $erlang
status=$?
cat "$work/log" >&2
if [ $status = 0 ]; then
  release=$(cat "$work/release")
  echo "With Erlang/OTP $release:"
  needs="${GONODE_TEST:-} otp$release"
  dir=$(integration/otp.sh --dir)
  if [ -x "$dir/elixir/iex" ] && [ -x "$dir/otp27/erl" ]; then needs+=" quickelixir"; fi
  # Disable Go's test cache, because it doesn't track the programs that these tests start. The tests have timeouts, so
  # at most eight run at once. With two packages at a time, one keeps the machine busy while Go links the other, or
  # while the other waits for its last test.
  GONODE_TEST=$needs run -count=1 -p=2 -parallel=4 -run "$selection" "${subjects[@]}"
  result="The unit tests, and those with Erlang/OTP $release, have passed."
else
  run "${flags[@]}" "${subjects[@]}" # a few of their tests need no Erlang
  if [ $status != 3 ] && [ -n "${CI:-}" ]; then # exit code 3 means that there is no download for this system
    echo "FAIL: Erlang couldn't be installed."
    failed=1
  fi
  result="Without Erlang, only the unit tests have run. They have passed."
fi

if [ -n "$failed" ]; then echo "Tests have failed. Look for FAIL above."; exit 1; fi
echo "$result \`make test-ci\` and \`make test-all\` run the others."
