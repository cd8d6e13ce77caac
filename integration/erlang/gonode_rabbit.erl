%% Makes a node look like RabbitMQ without the management plugin. Its statistics tables are empty, so its only queue, a
%% classic one, has to be queried directly. Package compose tests a real server.
-module(gonode_rabbit).
-export([start/0, load_greedy_check/0]).

-spec start() -> ok | {error, term()}.
start() ->
    load(rabbit_amqqueue, [
        {list_by_type, 1, erl_parse:abstract([orders])},
        {info, 2, erl_parse:abstract([{messages_ready, 300000}, {messages_unacknowledged, 0}, {consumers, 0}])}
    ]),
    load(amqqueue, [
        {get_pid, 1, {call, 1, {atom, 1, whereis}, [{atom, 1, orders}]}},
        {get_name, 1, erl_parse:abstract({resource, <<"/">>, queue, <<"orders">>})}
    ]),
    Queue = spawn(fun Loop() -> receive _ -> Loop() end end),
    register(orders, Queue),
    [ets:give_away(ets:new(Table, [named_table]), Queue, none) || Table <- [queue_metrics, queue_coarse_metrics]],
    ok = application:load({application, rabbit, [{env, [{collect_statistics, none}]}]}),
    application:start(rabbit).

%% Makes the check for maintenance mode build a list of 160 MB.
-spec load_greedy_check() -> {module, module()}.
load_greedy_check() ->
    Seq = {remote, 1, {atom, 1, lists}, {atom, 1, seq}},
    load(rabbit_maintenance, [{is_being_drained_local_read, 1, {call, 1, Seq, [{integer, 1, 1}, {integer, 1, 10000000}]}}]).

%% Loads a module whose functions ignore their arguments.
load(Module, Functions) ->
    Forms = [{function, 1, F, N, [{clause, 1, lists:duplicate(N, {var, 1, '_'}), [], [Body]}]} || {F, N, Body} <- Functions],
    Exports = [{F, N} || {F, N, _} <- Functions],
    {ok, Module, Code} = compile:forms([{attribute, 1, module, Module}, {attribute, 1, export, Exports} | Forms]),
    {module, Module} = code:load_binary(Module, "", Code).
