%% An application that uses a member while its node boots, and the member that observes it.
-module(gonode_booting).
-export([observe/0, observed/0, boot/2, outcome/0]).

%% Starts Mnesia and pg on a member, and records its nodeup and nodedown events of every kind.
-spec observe() -> ok.
observe() ->
    start_applications(),
    _ = gonode_test:recorder(node_events),
    gonode_test:record(node_events, fun() -> net_kernel:monitor_nodes(true, [{node_type, all}]) end).

%% Returns the events as {nodeup | nodedown, Node, visible | hidden}, oldest first.
-spec observed() -> [{atom(), node(), atom()}].
observed() ->
    [{Kind, Node, Type} || {Kind, Node, [{node_type, Type}]} <- gonode_test:recorded(node_events)].

%% Starts the application. It first contacts the member when the Go node has been connected for Delay milliseconds, which
%% is about when that node joins it.
-spec boot(node(), non_neg_integer()) -> pid().
boot(Member, Delay) ->
    spawn(fun() ->
        process_flag(trap_exit, true),
        register(?MODULE, self()),
        start_applications(),
        ok = pg:join(shop, self()),
        ok = net_kernel:monitor_nodes(true, [{node_type, all}]),
        _ = nodes(hidden) =/= [] orelse receive {nodeup, _, _} -> true end,
        timer:sleep(Delay),
        report(use(Member))
    end).

%% Returns the results of the application's call and of its first contact with Mnesia, and whatever it has lost since.
-spec outcome() -> {term(), term(), [tuple()]}.
outcome() ->
    true = gonode_test:wait(fun() -> is_pid(whereis(?MODULE)) end),
    ?MODULE ! {outcome, self()},
    receive {outcome, Outcome} -> Outcome end.

start_applications() ->
    ok = mnesia:start(),
    {ok, _} = pg:start(pg),
    ok.

use(Member) ->
    _ = spawn_link(Member, timer, sleep, [infinity]),
    Call = erpc:send_request(Member, timer, sleep, [50]),
    Mnesia = mnesia:change_config(extra_db_nodes, [Member]),
    {erpc:receive_response(Call), element(1, Mnesia)}.

report({Reply, Mnesia}) ->
    receive
        {outcome, From} ->
            {messages, Messages} = process_info(self(), messages),
            From ! {outcome, {Reply, Mnesia, [Loss || Loss <- Messages, element(1, Loss) =/= nodeup]}},
            report({Reply, Mnesia})
    end.
