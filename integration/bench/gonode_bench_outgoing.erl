%% The workloads in which the peer calls the driver; see gonode_bench.erl. With the way 'call', it calls the gen_server
%% bench_raise. With 'rpc', it calls gonode_bench:raise/1.
-module(gonode_bench_outgoing).
-export([call_back/5]).
-export([outgoing_call/2, outgoing_call_by_64/2, outgoing_rpc/2, outgoing_rpc_by_64/2]).

-type way() :: call | rpc.
-type result() :: {Calls :: pos_integer(), Nanoseconds :: integer()}.

%%% Peer. A Go node exports the same function.

%% Each of the callers calls Driver N times.
-spec call_back(node(), way(), [map()], pos_integer(), pos_integer()) -> result().
call_back(Driver, Way, Users, Callers, N) ->
    Length = length(Users),
    Calls = lists:duplicate(Callers, fun() -> Length = length(raise_on(Driver, Way, Users)) end),
    _ = gonode_bench:in_parallel(N div 10 + 1, Calls),
    gonode_bench:in_parallel(N, Calls).

raise_on(Driver, call, Users) ->
    {ok, Raised} = gen_server:call({bench_raise, Driver}, Users),
    Raised;
raise_on(Driver, rpc, Users) ->
    erpc:call(Driver, gonode_bench, raise, [Users], 5000).

%%% Workloads

-spec outgoing_call(node(), pos_integer()) -> result().
outgoing_call(Peer, N) -> run(Peer, call, 1, N).

-spec outgoing_call_by_64(node(), pos_integer()) -> result().
outgoing_call_by_64(Peer, N) -> run(Peer, call, 64, N).

-spec outgoing_rpc(node(), pos_integer()) -> result().
outgoing_rpc(Peer, N) -> run(Peer, rpc, 1, N).

-spec outgoing_rpc_by_64(node(), pos_integer()) -> result().
outgoing_rpc_by_64(Peer, N) -> run(Peer, rpc, 64, N).

run(Peer, Way, Callers, N) ->
    {ok, Server} = gen_server:start({local, bench_raise}, gonode_bench, fun gonode_bench:raise/1, []),
    Result = erpc:call(Peer, ?MODULE, call_back, [node(), Way, [hd(gonode_bench:maps())], Callers, N]),
    ok = gen_server:stop(Server),
    Result.
