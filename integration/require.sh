#!/bin/bash
# require.sh installs Debian packages if a program is missing. If you don't run it as root, it asks you to install them.
#
#   require.sh PROGRAM PACKAGE...
set -euo pipefail
command -v "$1" > /dev/null && exit
shift
[ "$(id -u)" = 0 ] || { echo "require.sh: missing packages; install them with: apt-get install $*" >&2; exit 1; }
apt-get update -q
DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "$@"
