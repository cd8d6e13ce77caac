%% Waits for the replies to this node's calls to another node.
%%
%% Defines: AwaitCalls
%% Cost:    A ping, one look at each of up to 100,000 processes, and a wait of up to a second.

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

%% An RPC has no monitor until the other node has confirmed it, which takes one round trip. Unlike
%% net_adm:ping/1, this never opens a connection.
AwaitRoundTrip = fun(Node) ->
    Tag = make_ref(),
    Ping = {'$gen_call', {self(), Tag}, {is_auth, node()}},
    erlang:send({net_kernel, Node}, Ping, [noconnect, nosuspend]) =:= ok andalso
        receive {Tag, _} -> true after 100 -> false end
end,

Reductions = fun(Pids) ->
    [{Pid, Count} || Pid <- Pids, {reductions, Count} <- [process_info(Pid, reductions)]]
end,

PollUntil = fun PollUntil(IsDone, Deadline) ->
    case IsDone() orelse erlang:monotonic_time(millisecond) >= Deadline of
        true -> ok;
        false -> timer:sleep(5), PollUntil(IsDone, Deadline)
    end
end,

%% A process's next call looks just like its pending one. So the calls count as answered once the
%% node has sent something and every caller has run.
AwaitReplies = fun(Node, Deadline) ->
    AwaitRoundTrip(Node),
    Received = net_kernel:node_info(Node, in),
    Callers = [Pid || Pid <- InCall(processes()), lists:member(Node, MonitoredNodes(Pid))],
    Before = Reductions(Callers),
    AreAnswered = fun() ->
        Before -- Reductions(Callers) =:= Before andalso net_kernel:node_info(Node, in) =/= Received
    end,
    Callers =:= [] orelse PollUntil(AreAnswered, Deadline)
end,

%% The wait must end well within probeTime and probeValidFor, or the probes would be repeated.
AwaitCalls = fun(Node) ->
    erlang:system_info(process_count) =< 100000 andalso
        AwaitReplies(Node, erlang:monotonic_time(millisecond) + 1000)
end,
