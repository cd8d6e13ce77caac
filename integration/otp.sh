#!/bin/bash
# otp.sh installs Erlang/OTP releases for the tests side by side, without changing the system.
#
#   otp.sh [VERSION...]   install the releases 23, 25, 27 and 29, elixir (which uses 27), faketime (a library that shifts the clock),
#                         foreign (the libraries for C and Java nodes) and prometheus. The default is all of these. elixir23, elixir25 and
#                         elixir29 are Debian's Elixir versions for those releases, which must also be installed. dialyzer is
#                         Dialyzer for 27 and elixir, with a table of types (PLT) that takes a minute to build. rebar25, rebar27 and
#                         rebar29 are Debian's rebar3 for those releases, with Common Test and Dialyzer
#   otp.sh --any          print a release to test with: the system's if it is 25 or later, otherwise 27, which it installs.
#                         The exit code is 3 if that isn't possible on this system, and 1 if it fails.
#   otp.sh --dir          print the installation directory
#   otp.sh --unpack VERSION DIR PACKAGE...
#                         unpack packages of the Debian release that has this Erlang/OTP release (for images.sh)
#   otp.sh --unpack-all VERSION DIR PACKAGE...
#                         the same, including the packages' dependencies
#
# The directory is $GONODE_OTP, or ${XDG_CACHE_HOME:-$HOME/.cache}/gonode/otp. Start a node with otp27/erl or elixir/iex in it. otp27/manifest
# lists the installed packages. The files contain absolute paths, so run the script again if you move the directory.
#
# It needs x86-64 Debian or Ubuntu with apt-get, and for each release 20 MB of downloads and 50 MB of disk. It doesn't need root. Set
# OTP_MIRROR to download from another Debian mirror.
#
# How it works: Debian packages of each release, and the C libraries that they need, are unpacked to otp27/root. The
# programs are started with the unpacked libraries (see "wrap" below). This way they work on any distribution, and still
# see the normal file system and network.
set -euo pipefail
umask 022
unset CDPATH ${!ERL_*} # these would change the output of cd and erl

# The packages that every release needs. suite_of adds the release-specific ones.
PACKAGES="erlang-base erlang-crypto erlang-asn1 erlang-public-key erlang-ssl erlang-inets erlang-mnesia erlang-runtime-tools
  libc6 libgcc-s1 libstdc++6 libtinfo6 zlib1g libsystemd0"

KEYS=/usr/share/keyrings/debian-archive-keyring.gpg

# suite_of VERSION: sets SUITE to the Debian release that ships this version, and SUITE_PACKAGES to the additional C
# libraries. check_libs fails if one is missing.
suite_of() {
  case $1 in
    23 | elixir23) SUITE=bullseye SUITE_PACKAGES="libssl1.1 libgcrypt20 libgpg-error0 liblz4-1 liblzma5 libzstd1" ;;
    25 | elixir25 | rebar25) SUITE=bookworm SUITE_PACKAGES="libssl3 libcap2 libgcrypt20 libgpg-error0 liblz4-1 liblzma5 libzstd1" ;;
    27 | elixir | dialyzer | rebar27) SUITE=trixie SUITE_PACKAGES="libssl3t64 libcap2 libzstd1" ;;
    29 | elixir29 | rebar29) SUITE=forky SUITE_PACKAGES="libssl3t64 libsctp1 libzstd1" ;;
    faketime) SUITE=bullseye ;;                 # the C library of every newer release can load it
    foreign | prometheus) SUITE=bookworm ;;     # newer ones can't be linked with the C library of Debian 12
    *) die "unknown version $1 (want 23, 25, 27, 29, elixir, elixir23, elixir25, elixir29, rebar25, rebar27, rebar29, dialyzer, faketime, foreign or prometheus)" 2 ;;
  esac
}

die() { echo "otp.sh: $1" >&2; exit "${2:-1}"; }

# release_of ERL: prints the OTP release of an Erlang installation, if it has the applications that the tests need. It
# ignores ~/.erlang.
release_of() {
  ERL_CRASH_DUMP_SECONDS=0 "$1" -boot no_dot_erlang -noshell -eval \
    '[{module, _} = code:ensure_loaded(M) || M <- [compile, crypto, ssl, mnesia]], io:put_chars(erlang:system_info(otp_release)), halt().' \
    < /dev/null 2> /dev/null
}

# is_installed VERSION
is_installed() {
  local top=$DIR/otp$1
  if [[ $1 == elixir* ]]; then [ -x "$DIR/$1/mix" ]; return; fi
  if [[ $1 == rebar* ]]; then [ -x "$DIR/$1/rebar3" ]; return; fi
  if [ "$1" = dialyzer ]; then [ -f "$DIR/dialyzer/plt" ] && [ -f "$DIR/dialyzer/erlang.plt" ]; return; fi
  if [ "$1" = faketime ]; then [ -f "$DIR/faketime/libfaketime.so.1" ]; return; fi
  if [ "$1" = foreign ]; then [ -f "$DIR/foreign/usr/share/java/OtpErlang.jar" ]; return; fi
  if [ "$1" = prometheus ]; then [ -x "$DIR/prometheus/usr/bin/promtool" ]; return; fi
  if is_elf "$top/root/usr/lib/erlang/bin/erlc"; then return 1; fi # erlc needs a wrapper script, like the other programs
  [ -f "$top/manifest" ] && [ "$(cat "$top/prefix" 2> /dev/null)" = "$top" ] && [ "$(release_of "$top/erl")" = "$1" ]
}

# mirrors: prints Debian mirrors in the order in which to try them. The last one has releases that are out of support.
mirrors() {
  if [ -n "${OTP_MIRROR:-}" ]; then echo "$OTP_MIRROR"; return; fi
  apt-get indextargets --format '$(CODENAME) $(REPO_URI)' 'Created-By: Packages' |
    awk -v c="$(. /etc/os-release; [ "$ID" != debian ] || echo "${VERSION_CODENAME:-}")" '$1 == c && !seen { print $2; seen = 1 }'
  echo http://deb.debian.org/debian
  echo http://archive.debian.org/debian
}

# private_apt DIR ARGS...: runs apt-get with its sources, lists and status in DIR instead of those of the system.
private_apt() {
  local d=$1; shift
  apt-get -q \
    -o Dir::Etc::sourcelist="$d/sources.list" -o Dir::Etc::sourceparts=/dev/null \
    -o Dir::Etc::preferences=/dev/null -o Dir::Etc::preferencesparts=/dev/null \
    -o Dir::State="$d" -o Dir::State::lists="$d/lists" \
    -o Dir::State::status="$d/status" -o Dir::Cache="$d/cache" \
    -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= \
    -o APT::Architecture=amd64 -o APT::Architectures::=amd64 \
    -o APT::Sandbox::User="$(id -un)" -o Acquire::Retries=3 -o APT::Update::Error-Mode=any \
    -o Acquire::Languages=none -o Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false \
    "$@"
}

# download DIR PACKAGE...: downloads packages from $SUITE to DIR/debs, with their dependencies if DEPENDENCIES is set.
download() {
  local dir=$1 keys=$KEYS; shift
  if ! [ -e "$keys" ]; then # on Ubuntu, get the keys from a package
    (mkdir -p "$dir/keys" && cd "$dir/keys" && apt-get -q download debian-archive-keyring && dpkg-deb -x ./*.deb .) > "$dir/log" 2>&1 ||
      die "missing Debian's keys; apt-get install debian-archive-keyring"
    keys=$dir/keys$KEYS
  fi
  download_with "$keys" "$dir" "$@" && return
  if grep -q NO_PUBKEY "$dir/log"; then
    # Ubuntu 22.04 has only the keys up to Debian 11. They sign that release, whose current package has the newer keys.
    SUITE=bullseye DEPENDENCIES= download_with "$keys" "$dir" debian-archive-keyring ||
      die "Debian's keys on this system are too old; this needs Debian 11, Ubuntu 22.04 or later:"$'\n'"$(tail -n 5 "$dir/log")"
    dpkg-deb -x "$dir"/debs/*.deb "$dir/newer-keys"
    download_with "$dir/newer-keys$KEYS" "$dir" "$@" && return
  fi
  die "can't download packages of Debian $SUITE; try another OTP_MIRROR:"$'\n'"$(tail -n 5 "$dir/log")"
}

# download_with KEYS DIR PACKAGE...: tries each mirror. It checks signatures, but accepts expired package lists, which old
# releases and slow mirrors have.
download_with() {
  local keys=$1 dir=$2 apt=$2/apt mirror; shift 2
  for mirror in $(mirrors); do
    rm -rf "$apt" "$dir/debs"
    mkdir -p "$apt/lists/partial" "$apt/cache/archives/partial" "$dir/debs"; : > "$apt/status"
    echo "deb [arch=amd64 signed-by=$keys check-valid-until=no] $mirror $SUITE main" > "$apt/sources.list"
    if private_apt "$apt" update >> "$dir/log" 2>&1 &&
       fetch "$apt" "$dir/debs" "$@" >> "$dir/log" 2>&1
    then return; fi
  done
  return 1
}

# fetch APT DIR PACKAGE...
fetch() {
  local apt=$1 debs=$2; shift 2
  if [ -z "${DEPENDENCIES:-}" ]; then (cd "$debs" && private_apt "$apt" download "$@"); return; fi
  private_apt "$apt" install -y --download-only --no-install-recommends "$@" && mv "$apt"/cache/archives/*.deb "$debs"
}

is_elf() { [ -f "$1" ] && [ ! -L "$1" ] && [ "$(head -c4 "$1" | tr -d '\0')" = $'\x7fELF' ]; }

# check_libs ELF: fails if a program or library needs a library that isn't in $ROOT.
check_libs() {
  local bad
  bad=$("$LOADER" --inhibit-cache --library-path "$LIBPATH" --list "$1" | grep -F '=>' | grep -vF "=> $ROOT/" || true)
  [ -z "$bad" ] || die "$1 needs libraries that are missing in suite_of:"$'\n'"$bad"
}

# script FILE: writes standard input to FILE as a shell script.
script() { rm -f "$1"; { echo '#!/bin/sh'; cat; } > "$1"; chmod 755 "$1"; }

# wrap PROGRAM: moves a program to the elf directory, and replaces it with a script that starts it with the unpacked
# libraries.
wrap() {
  local elf=${1%/*}/elf/${1##*/}
  mv "$1" "$elf"
  check_libs "$elf"
  script "$1" <<< "exec '$LOADER' --inhibit-cache --library-path '$LIBPATH' '$elf' \"\$@\""
}

# install_release VERSION
install_release() {
  local top=$DIR/otp$1 lib=x86_64-linux-gnu f
  suite_of "$1"
  rm -rf "$top"; mkdir -p "$top/root"
  # shellcheck disable=SC2086
  download "$top" $PACKAGES $SUITE_PACKAGES
  for f in "$top"/debs/*.deb; do
    dpkg-deb -x "$f" "$top/root"
    dpkg-deb -W "$f" >> "$top/packages"
  done
  rm -rf "$top/apt" "$top/debs" "$top/root"/usr/share/{doc,man,locale,lintian,bug} "$top/root/usr/lib/$lib/gconv"

  ROOT=$top/root
  LIBPATH=$ROOT/lib/$lib:$ROOT/usr/lib/$lib     # bullseye has both
  LOADER=$ROOT/usr/lib/$lib/ld-linux-x86-64.so.2
  [ -e "$LOADER" ] || LOADER=$ROOT/lib/$lib/ld-linux-x86-64.so.2
  local erlang=$ROOT/usr/lib/erlang bin
  bin=$(echo "$erlang"/erts-*/bin)
  mkdir "$bin/elf"
  for f in "$bin"/*; do if is_elf "$f"; then wrap "$f"; fi; done
  for f in "$erlang"/lib/*/priv/lib/*.so; do if is_elf "$f"; then check_libs "$f"; fi; done

  # Debian's erl works only in /usr/lib/erlang.
  for f in "$bin/erl" "$erlang/bin/erl" "$top/erl"; do
    script "$f" <<< "export ROOTDIR='$erlang' BINDIR='$bin' EMU=beam PROGNAME=erl
exec '$bin/erlexec' \"\$@\""
  done
  script "$top/epmd" <<< "exec '$bin/epmd' \"\$@\""
  for f in "$erlang/bin/erlc" "$top/erlc"; do script "$f" <<< "ERLC_EMULATOR='$bin/erl' exec '$bin/erlc' \"\$@\""; done

  echo "$top" > "$top/prefix"
  mv "$top/packages" "$top/manifest"            # marks the release as complete
  is_installed "$1" || die "$top/erl doesn't work: $("$top/erl" -noshell -eval 'halt().' < /dev/null 2>&1 | tail -n 5)"
  echo "OTP $1: installed in $top"
}

# install_elixir VERSION
install_elixir() {
  local top=$DIR/$1 release=${1#elixir} program
  (unpack "$1" "$top/root" elixir)
  local bin=$top/root/usr/lib/elixir/bin
  for program in elixir iex mix; do script "$top/$program" <<< "PATH='$DIR/otp${release:-27}':'$bin':\$PATH exec '$bin/$program' \"\$@\""; done
  echo "Elixir: installed in $top"
}

# install_rebar VERSION
install_rebar() {
  local top=$DIR/$1 erlang=$DIR/otp${1#rebar} f
  (unpack "$1" "$top/root" rebar3 erlang-{common-test,dev,dialyzer,edoc,eunit,parsetools,syntax-tools,tools,xmerl})
  # Common Test copies these into its reports. They are links to other packages, and the tests don't need them.
  for f in "$top/root"/usr/lib/erlang/lib/common_test-*/priv/*.js; do rm "$f"; : > "$f"; done
  script "$top/rebar3" <<< "export ERL_LIBS='$top/root/usr/lib/erlang/lib' ESCRIPT_EMULATOR='$erlang/erl'
exec '$erlang/root'/usr/lib/erlang/erts-*/bin/escript '$top/root/usr/bin/rebar3' \"\$@\""
  echo "rebar3: installed in $top"
}

# The PLTs have only the modules that generated modules and gonode_child.erl use. All of OTP and Elixir would take several minutes.
install_dialyzer() {
  local top=$DIR/dialyzer
  (unpack dialyzer "$top/root" erlang-dialyzer erlang-syntax-tools)
  ERL_LIBS=$top/root/usr/lib/erlang/lib "$DIR/elixir/elixir" -e '
    modules = ~w(erlang elixir lists maps sets rpc net_kernel)a ++ [Access, Application, ArgumentError, Calendar, Date, DateTime, Duration,
      Enum, Enumerable, Exception, GenServer, IO, Kernel, Keyword, List, MapSet, Module, NaiveDateTime, Node, Process, Stream, String,
      String.Chars, System, Time]
    files = for module <- modules, do: :code.where_is_file(~c"#{module}.beam")
    :dialyzer.run(analysis_type: :plt_build, files: files, output_plt: to_charlist(hd(System.argv())), warnings: [:no_unknown])
  ' "$top/plt.new" > "$top/log" 2>&1 || die "Dialyzer can't build its PLT:"$'\n'"$(tail -n 5 "$top/log")"
  mv "$top/plt.new" "$top/plt"
  ERL_LIBS=$top/root/usr/lib/erlang/lib "$DIR/otp27/erl" -noinput -eval '
    Modules = [application, binary, code, erl_epmd, erlang, filename, gen_server, gen_tcp, inet, inet_tcp_dist, init, maps, net_kernel, os,
               supervisor, unicode],
    Files = [code:where_is_file(atom_to_list(Module) ++ ".beam") || Module <- Modules],
    dialyzer:run([{analysis_type, plt_build}, {files, Files}, {output_plt, hd(init:get_plain_arguments())}, {warnings, [no_unknown]}]),
    halt().
  ' -extra "$top/plt.new" > "$top/log" 2>&1 || die "Dialyzer can't build its PLT:"$'\n'"$(tail -n 5 "$top/log")"
  mv "$top/plt.new" "$top/erlang.plt"
  echo "Dialyzer: installed in $top"
}

install_faketime() {
  local top=$DIR/faketime
  (unpack faketime "$top/root" libfaketime)
  cp "$top/root/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1" "$top"
  echo "faketime: installed in $top"
}

install_foreign() {
  (unpack foreign "$DIR/foreign" erlang-dev erlang-jinterface)
  echo "erl_interface and Jinterface: installed in $DIR/foreign"
}

# Installing the package in the system would start a server.
install_prometheus() {
  (unpack prometheus "$DIR/prometheus" prometheus)
  echo "Prometheus: installed in $DIR/prometheus"
}

# unpack VERSION DIR PACKAGE...
unpack() {
  local dir=$2 tmp f
  suite_of "$1"; shift 2
  tmp=$(mktemp -d); trap "rm -rf '$tmp'" EXIT
  download "$tmp" "$@"
  mkdir -p "$dir"
  for f in "$tmp"/debs/*.deb; do dpkg-deb -x "$f" "$dir"; done
}

if [ -n "${GONODE_OTP:-}" ]; then DIR=$GONODE_OTP
elif [ -n "${XDG_CACHE_HOME:-}" ]; then DIR=$XDG_CACHE_HOME/gonode/otp
elif [ -n "${HOME:-}" ]; then DIR=$HOME/.cache/gonode/otp
else die "HOME is not set; set GONODE_OTP to the directory for the releases" 2
fi

case ${1:-} in
  --dir) echo "$DIR"; exit ;;
  --any)
    release=$(release_of erl) || release=0
    if ! [[ $release =~ ^[0-9]+$ ]] || [ "$release" -lt 25 ]; then release=27; "$0" "$release" >&2; fi
    echo "$release"; exit ;;
  --unpack)
    [ $# -ge 4 ] || die "usage: otp.sh --unpack VERSION DIR PACKAGE..." 2
    shift; unpack "$@"; exit ;;
  --unpack-all)
    [ $# -ge 4 ] || die "usage: otp.sh --unpack-all VERSION DIR PACKAGE..." 2
    shift; DEPENDENCIES=yes unpack "$@"; exit ;;
  -*) sed -n '2,/^set/{/^set/!p}' "$0" >&2; exit 2 ;;
esac

[ $# -ge 1 ] || set -- 23 25 27 29 elixir faketime foreign prometheus
for version; do suite_of "$version"; done       # check all arguments first
[ "$(uname -sm)" = "Linux x86_64" ] || die "this needs x86-64 Linux" 3
mkdir -p "$DIR"; DIR=$(cd "$DIR" && pwd)
exec 9> "$DIR/.lock"; flock 9                   # wait for other runs
for version; do
  if is_installed "$version"; then echo "$version: already in $DIR"; continue; fi
  command -v apt-get > /dev/null || die "this needs apt-get, which Debian and Ubuntu have" 3
  case $version in
    elixir*) install_elixir "$version" ;;
    rebar*) install_rebar "$version" ;;
    dialyzer) install_dialyzer ;;
    faketime) install_faketime ;;
    foreign) install_foreign ;;
    prometheus) install_prometheus ;;
    *) install_release "$version" ;;
  esac
done
