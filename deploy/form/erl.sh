#!/bin/sh
# Starts three Erlang nodes on this machine, with no clustering code or configuration, and a Go node that connects them
# into a cluster. Press Ctrl-C to stop all four.
set -eu
unset GONODE_COOKIE GONODE_COOKIE_FILE RELEASE_COOKIE # gonode would prefer these to ~/.erlang.cookie
erl -noinput -name a@127.0.0.1 -s erlang halt # creates ~/.erlang.cookie, which all nodes share, if it is missing
nodes=
trap 'kill $nodes' EXIT
trap exit INT TERM
for name in a b c; do
  erl +Bi -noinput -name "$name@127.0.0.1" -eval "
    net_kernel:monitor_nodes(true),
    Loop = fun Loop() -> receive M -> io:format(\"$name: ~p~n\", [M]), Loop() end end, Loop()." &
  nodes="$nodes $!"
done
gonode run --name go@127.0.0.1 --strategy epmd --hosts a@127.0.0.1,b@127.0.0.1,c@127.0.0.1 --form
