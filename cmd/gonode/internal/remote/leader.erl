%% A group leader on the node that runs a command's code. It passes output on to the command, and to the
%% node's console once the command is gone. The command itself can't be the group leader: other nodes
%% can't reach it, and a process crashes if it prints after its group leader has exited.
%%
%% Defines: Apply
%% Cost:    One process, and a filter of the logger until the code returns or the command exits. If the
%%          code may have spawned a process, the leader then reads the group leader of every process,
%%          which takes seconds on a large node.

Command = group_leader(),
Filter = node(Command),

%% Does what the logger does if the group leader is on another node: the event goes there, and the
%% default handler ignores it.
ForwardLog = fun
    (#{level := Level, msg := Message, meta := #{gl := Leader} = Meta} = Event, Leader) ->
        Request = case Message of
            {Kind, Content} when Kind =:= string; Kind =:= report -> {log, Level, Content, Meta};
            {Format, Arguments} -> {log, Level, Format, Arguments, Meta}
        end,
        erlang:send({logger_proxy, node(Command)}, Request, [noconnect, nosuspend]),
        Event#{meta := Meta#{gl := Command}};
    (_, _) ->
        ignore
end,

%% The logger may be stuck, so other processes wait for it.
AddFilter = fun(Leader) ->
    {_, Ref} = spawn_monitor(logger, add_primary_filter, [Filter, {ForwardLog, Leader}]),
    receive
        {'DOWN', Ref, _, _, _} -> ok
    after 1000 ->
        demonitor(Ref, [flush])
    end
end,

ToConsole = fun({io_request, From, ReplyAs, _} = Message) ->
    case whereis(user) of
        undefined -> From ! {io_reply, ReplyAs, {error, enotsup}};
        Console -> Console ! Message
    end
end,

%% An output is either console, or a map of the requests that the command hasn't replied to.
Forward = fun
    (Message, console) ->
        ToConsole(Message),
        console;
    ({io_request, _, _, Request} = Message, Pending) ->
        Key = erlang:unique_integer([monotonic]),
        erlang:send(Command, {io_request, self(), Key, Request}, [noconnect]),
        Pending#{Key => Message}
end,

ForwardReply = fun(Key, Reply, Pending) ->
    {{io_request, From, ReplyAs, _}, Rest} = maps:take(Key, Pending),
    From ! {io_reply, ReplyAs, Reply},
    Rest
end,

SwitchToConsole = fun
    (console) ->
        console;
    (Pending) ->
        spawn(logger, remove_primary_filter, [Filter]),
        [ToConsole(Message) || {_, Message} <- lists:sort(maps:to_list(Pending))],
        console
end,

MoveOutputTo = fun(Console) ->
    Move = fun(Pid) ->
        case process_info(Pid, group_leader) of
            {group_leader, Leader} when Leader =:= self() ->
                try group_leader(Console, Pid) catch error:badarg -> exited end;
            _ ->
                ok
        end
    end,
    lists:foreach(Move, processes())
end,

ForwardLastRequests = fun ForwardLastRequests() ->
    receive
        {io_request, _, _, _} = Message ->
            ToConsole(Message),
            ForwardLastRequests()
    after 0 ->
        ok
    end
end,

%% Gives the console to the processes that the code leaves running.
HandOver = fun
    (undefined) ->
        ok;
    (Console) ->
        MoveOutputTo(Console),
        %% Once more, for the processes that were spawned in the meantime.
        MoveOutputTo(Console),
        ForwardLastRequests()
end,

Lead = fun Lead(Caller, Output, HasSpawned) ->
    receive
        {io_request, _, _, _} = Message ->
            Lead(Caller, Forward(Message, Output), HasSpawned);
        {io_reply, Key, Reply} when is_map_key(Key, Output) ->
            Lead(Caller, ForwardReply(Key, Reply, Output), HasSpawned);
        {trace, Caller, spawn, _, _} when not HasSpawned ->
            try erlang:trace(Caller, false, [procs]) catch error:badarg -> exited end,
            Lead(Caller, Output, true);
        {'DOWN', _, _, Command, _} ->
            Lead(Caller, SwitchToConsole(Output), HasSpawned);
        {'DOWN', _, _, Caller, _} ->
            erlang:trace_delivered(Caller),
            Lead(Caller, Output, HasSpawned);
        {trace_delivered, Caller, _} ->
            SwitchToConsole(Output),
            HasSpawned andalso HandOver(whereis(user));
        _ ->
            Lead(Caller, Output, HasSpawned)
    end
end,

%% Starts the group leader of this process. Unless Trace is true and no other tracer is attached, the
%% leader assumes that this process spawns others.
StartLeader = fun(Trace) ->
    Caller = self(),
    Leader = spawn(fun() ->
        monitor(process, Caller),
        monitor(process, Command),
        receive
            {is_traced, SeesSpawns} -> Lead(Caller, #{}, not SeesSpawns)
        end
    end),
    AddFilter(Leader),
    IsTraced = try
        Trace andalso erlang:trace(Caller, true, [procs, {tracer, Leader}]) =:= 1
    catch
        error:badarg -> false
    end,
    Leader ! {is_traced, IsTraced},
    group_leader(Leader, Caller)
end,

%% Returns {ok, Value}, or {Class, Reason, Stack} for an exception.
Apply = fun(Module, Function, Arguments, Trace) ->
    StartLeader(Trace),
    try
        {ok, apply(Module, Function, Arguments)}
    catch
        Class:Reason:Stack -> {Class, Reason, Stack}
    after
        %% This call returns when the emulator's reports of crashed processes have been logged.
        try sys:get_state(logger_proxy, 1000) catch _:_ -> ok end
    end
end,
