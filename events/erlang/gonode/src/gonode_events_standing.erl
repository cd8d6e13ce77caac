%% @private
%% Finds out whether this node is part of its cluster, for gonode_events_await. It has joined if its
%% application is running in the cluster on a peer. Only a Go node can tell that it is first.
%%
%% The peers may have no library, so they are only asked to run functions of OTP.
-module(gonode_events_standing).

-export([check/3, await_change/2]).
-export_type([expect/0, standing/0]).

-define(CALL_TIMEOUT, 1000).

-type expect() :: pos_integer() | infinity.

%% The states and the lists are those of Standing in internal/cluster/form/standing.go, which a Go node
%% returns in this form. Only too_few_nodes is added here, because a Go node can't tell applications apart.
%%
%% If this node is first or has joined, global still has to synchronize with the peers, and it waits for
%% the holdups. If it is waiting and has peers, it has to leave them, because it keeps them from booting.
-type state() :: not_formed | unknown | waiting | too_few_nodes | first | joined.
-type standing() :: {state(), Peers :: [node()], Holdups :: [node()]}.

%% Returns true as soon as the Go node would respond differently, or false after Time milliseconds.
-spec await_change(node(), non_neg_integer()) -> boolean().
await_change(GoNode, Time) ->
    erpc:multicall([GoNode], cluster_events, await_change, [Time], Time + ?CALL_TIMEOUT) =:= [{ok, true}].

-spec check([node()], gonode_events_stage:application(), expect()) -> standing().
check(GoNodes, Application, Expect) ->
    HasJoined = persistent_term:get(gonode_events_stage:key()) =:= joined,
    {State, Peers, Holdups} = Standing = ask_go_nodes(GoNodes, await_cluster, [HasJoined]),
    case State of
        joined when Application =:= undefined ->
            Standing; % without an application, any member counts
        _ when State =:= first; State =:= joined ->
            case all_stages(Application, common(Peers, nodes())) of
                {[], Waiting} when State =:= first -> start(Standing, Waiting, Expect);
                {[], Waiting} -> % it has joined only other applications, so its own may run elsewhere
                    start(ask_go_nodes(GoNodes, await_first, []), Waiting, Expect);
                {_Members, _Waiting} -> {joined, Peers, Holdups}
            end;
        waiting -> % a peer that has never waited may be a mere worker
            join(split(recorded_stages(Application, common(known(), nodes()))), Standing);
        _ when State =:= unknown; State =:= not_formed ->
            join(all_stages(Application, common(known(), nodes())), Standing)
    end.

%% Returns the standing of a node that would start a cluster with the nodes that are waiting.
start({first, _Peers, _Holdups}, Waiting, Expect) when length(Waiting) < Expect -> {too_few_nodes, [], Waiting};
start(Standing, _Waiting, _Expect) -> Standing.

%% This node has joined the members once it is connected to all nodes that they are.
join({Members, _Waiting}, Standing) ->
    Known = results(Members, gen_server, call, [global_name_server, get_known]),
    Cluster = union([[Member | Nodes] || {Member, Nodes} <- Known]) -- [node()],
    case {Cluster -- nodes(), Standing} of
        _ when Known =:= [] -> Standing;
        {[], _} -> {joined, Cluster, []};
        {_Missing, {waiting, [_ToLeave | _], _}} -> Standing;
        {Missing, _} -> {waiting, [], Missing}
    end.

%%% Go nodes

%% Combines the responses of the Go nodes. One that hangs, or lacks evidence, doesn't hold this node
%% up, but one that is connected to a node that it has to wait for does.
ask_go_nodes(GoNodes, Function, Args) ->
    Results = lists:zip(GoNodes, erpc:multicall(GoNodes, cluster_events, Function, Args, ?CALL_TIMEOUT)),
    Responses = [Response || {_GoNode, {ok, {_, _, _} = Response}} <- Results],
    Unsure = lists:flatmap(fun doubts/1, Results),
    Given = [State || State <- [waiting, joined, first], lists:keymember(State, 1, Responses)],
    case Given of
        [State | _] -> combine(State, Responses);
        [] when Unsure =/= [] -> {unknown, [], lists:usort(Unsure)};
        [] -> {not_formed, [], []}
    end.

combine(State, Responses) ->
    {AllPeers, AllHoldups} = lists:unzip([{Peers, Holdups} || {S, Peers, Holdups} <- Responses, S =:= State]),
    {State, union(AllPeers), union(AllHoldups)}.

doubts({GoNode, {ok, {unknown, _Peers, []}}}) -> [GoNode];
doubts({_GoNode, {ok, {unknown, _Peers, Holdups}}}) -> Holdups;
doubts({GoNode, {error, {erpc, timeout}}}) -> [GoNode];
doubts(_Result) -> [].

%%% Peers

all_stages(Application, Peers) ->
    Recorded = recorded_stages(Application, Peers),
    Unrecorded = [Node || {Node, Stage} <- Recorded, Stage =:= none orelse Stage =:= went_on],
    split(Recorded ++ stages_without_record(Application, Unrecorded)).

recorded_stages(Application, Peers) ->
    results([node() | Peers], persistent_term, get, [gonode_events_stage:key(Application), none]).

%% Returns the nodes on which the application is a member of the cluster, and those on which it is
%% waiting. A node that is shutting down may still have the singleton, but can't pass on its state.
split(Stages) ->
    Statuses = results([Node || {Node, joined} <- Stages], init, get_status, []),
    {[Node || {Node, {Status, _}} <- Statuses, Status =/= stopping],
     lists:sort([Node || {Node, waiting} <- Stages])}.

%% An application may run without this call, as in a first rollout, or go on after a timeout. It
%% makes a node a member as soon as it has finished starting, unless that node is waiting.
stages_without_record(undefined, _Nodes) ->
    [];
stages_without_record({ok, Name}, Nodes) ->
    Applications = results(Nodes, application, which_applications, []),
    Running = [Node || {Node, List} <- Applications, lists:keymember(Name, 1, List)],
    Stages = results(Running, persistent_term, get, [gonode_events_stage:key(), none]),
    [{Node, case Stage of waiting -> waiting; _ -> joined end} || {Node, Stage} <- Stages].

%% Unlike nodes(), this omits Go nodes, other global groups, and nodes without global. Some of those
%% hang up on an erpc request.
known() -> gen_server:call(global_name_server, get_known, infinity).

%% Returns {Node, Result} for each node on which the call succeeds.
results(Nodes, Module, Function, Args) ->
    Results = erpc:multicall(Nodes, Module, Function, Args, ?CALL_TIMEOUT),
    [{Node, Result} || {Node, {ok, Result}} <- lists:zip(Nodes, Results)].

common(List, Other) -> List -- (List -- Other).

union(Lists) -> lists:usort(lists:append(Lists)).
