%% Waits for the replies to this node's calls to another node.
%%
%% Defines: AwaitCalls
%% Cost:    One look at each of up to 100,000 processes, and a wait of up to 5 seconds.

%% Returns the processes that are waiting in a gen_server call or an RPC. There may be many
%% processes, so the loops are left to compiled functions.
InCall = fun(Pids) ->
    Items = lists:duplicate(length(Pids), current_function),
    Functions = lists:zipwith(fun erlang:process_info/2, Pids, Items),
    Filter = [{{'$1', {'_', {Module, '_', '_'}}}, [], ['$1']} || Module <- [gen, erpc]],
    ets:match_spec_run(lists:zip(Pids, Functions), ets:match_spec_compile(Filter))
end,

NodeOf = fun
    ({_Name, Node}) -> Node;
    (PidOrPort) -> node(PidOrPort)
end,

MonitoredNodes = fun(Pid) ->
    case process_info(Pid, monitors) of
        {monitors, Monitors} -> [NodeOf(Target) || {_, Target} <- Monitors];
        undefined -> []
    end
end,

%% The first pause also lets quick calls in the other direction finish.
AwaitCallers = fun AwaitCallers(Node, Pids, Deadline) ->
    timer:sleep(100),
    Callers = [Pid || Pid <- InCall(Pids), lists:member(Node, MonitoredNodes(Pid))],
    case Callers =/= [] andalso erlang:monotonic_time(millisecond) < Deadline of
        true -> AwaitCallers(Node, Callers, Deadline);
        false -> ok
    end
end,

%% 5 seconds is the default timeout of a gen_server call. Later callers don't prolong the wait.
AwaitCalls = fun(Node) ->
    case erlang:system_info(process_count) =< 100000 of
        true -> AwaitCallers(Node, processes(), erlang:monotonic_time(millisecond) + 5000);
        false -> ok
    end
end,
