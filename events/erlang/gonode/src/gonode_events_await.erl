%% @private
%% Implements await_cluster for gonode_events and Elixir's Gonode.Events. A worker asks the Go nodes
%% for this node's standing until it is part of the cluster, and tells the caller what holds it up.
-module(gonode_events_await).

-export([await/2]).
-export_type([result/0]).

%% Go nodes read this term, so that one that has restarted knows which applications are running.
-define(STAGE, {gonode_events, await_cluster}).

-define(INTERVAL, 50).
-define(CALL_TIMEOUT, 1000).

-type holdup() :: no_forming_node | {waiting_for, [node()]}.
-type result() :: ok | {error, holdup()}.

%% Sources returns the Go nodes that are being followed. It runs in the caller, so that the caller
%% exits if the instance isn't running.
-spec await(fun(() -> [node()]), timeout()) -> result().
await(Sources, Timeout) ->
    _ = Sources(),
    case persistent_term:get(?STAGE, none) of
        none -> persistent_term:put(?STAGE, waiting);
        _ -> ok
    end,
    Caller = self(),
    {Worker, Monitor} = spawn_monitor(fun() -> work(Caller, Sources) end),
    case collect(Worker, Monitor, deadline(Timeout), no_forming_node) of
        ok ->
            persistent_term:put(?STAGE, joined),
            erpc:multicast(Sources(), cluster_events, await_cluster, [true]);
        Error ->
            Error
    end.

deadline(infinity) -> infinity;
deadline(Timeout) -> erlang:monotonic_time(millisecond) + Timeout.

time_left(infinity) -> infinity;
time_left(Deadline) -> max(0, Deadline - erlang:monotonic_time(millisecond)).

collect(Worker, Monitor, Deadline, Holdup) ->
    receive
        {Worker, Latest} -> collect(Worker, Monitor, Deadline, Latest);
        {'DOWN', Monitor, process, Worker, {shutdown, joined}} -> ok;
        {'DOWN', Monitor, process, Worker, Reason} -> exit(Reason)
    after time_left(Deadline) ->
        exit(Worker, kill),
        flush(Worker, Monitor),
        {error, Holdup}
    end.

flush(Worker, Monitor) ->
    receive
        {Worker, _Holdup} -> flush(Worker, Monitor);
        {'DOWN', Monitor, process, Worker, _Reason} -> ok
    end.

%%% The worker

%% A link would leave a message behind in a caller that traps exits.
-spec work(pid(), fun(() -> [node()])) -> no_return().
work(Caller, Sources) ->
    Worker = self(),
    _ = spawn_link(fun() -> stop_with(Caller, Worker) end),
    poll(Caller, Sources, none).

stop_with(Caller, Worker) ->
    Monitor = monitor(process, Caller),
    receive
        {'DOWN', Monitor, process, Caller, _Reason} -> exit(Worker, kill)
    end.

%% Synced has the peers with which global has synchronized since the last response. The Go nodes
%% are asked again after that, because a peer may have left meanwhile, or another one arrived.
-spec poll(pid(), fun(() -> [node()]), [node()] | none) -> no_return().
poll(Caller, Sources, Synced) ->
    Next = case standing(Sources()) of
               {connected, Synced, _Silent} ->
                   exit({shutdown, joined});
               {connected, Peers, Silent} ->
                   Caller ! {self(), {waiting_for, first_nonempty([Silent, Peers, Sources()])}},
                   synchronize(Peers);
               Holdup ->
                   Caller ! {self(), Holdup},
                   none
           end,
    timer:sleep(?INTERVAL),
    poll(Caller, Sources, Next).

%% global:sync/0 would also wait for nodes without global, such as Pyrlang, and so forever.
%% global:sync/1 dials the nodes that aren't connected.
synchronize(Peers) ->
    case Peers -- nodes() =:= [] andalso global:sync(Peers) of
        ok -> Peers;
        _ -> none
    end.

%% Combines the responses of the Go nodes. One that hangs, or is still looking for nodes, doesn't
%% hold this node up, but one that knows of a node that it has to wait for does.
standing(GoNodes) ->
    HasJoined = persistent_term:get(?STAGE) =:= joined,
    Results = erpc:multicall(GoNodes, cluster_events, await_cluster, [HasJoined], ?CALL_TIMEOUT),
    Responses = [{GoNode, Response} || {GoNode, {ok, Response}} <- lists:zip(GoNodes, Results)],
    Waiting = [Holdups || {_, {waiting, _, Holdups}} <- Responses],
    Connected = [{Peers, Silent} || {_, {State, Peers, Silent}} <- Responses,
                                    State =:= first orelse State =:= joined],
    Unknown = [first_nonempty([Holdups, [GoNode]]) || {GoNode, {unknown, _, Holdups}} <- Responses],
    if
        Waiting =/= [] ->
            {waiting_for, union(Waiting)};
        Connected =/= [] ->
            {AllPeers, AllSilent} = lists:unzip(Connected),
            {connected, union(AllPeers), union(AllSilent)};
        Unknown =/= [] ->
            {waiting_for, union(Unknown)};
        true ->
            no_forming_node
    end.

union(Lists) -> lists:usort(lists:append(Lists)).

first_nonempty([[] | [_ | _] = Rest]) -> first_nonempty(Rest);
first_nonempty([List | _]) -> List.
