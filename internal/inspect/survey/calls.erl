%% Follows the calls that a process is waiting in.
%%
%% Uses:    tools.erl - Name, Label, Frames
%% Uses:    budget.erl - Budget
%% Defines: Info, IsProcess, Callees, Chain
%% Cost:    Chain reads the stacks of up to nine processes, and looks at up to 20 monitors of each.

Info = fun(Pid, Item, Default) ->
    case process_info(Pid, Item) of
        {_, Value} -> Value;
        _ -> Default
    end
end,

DescribeRemote = fun(Subject, Registered, Node) ->
    #{name => iolist_to_binary([Subject, " on ", Name(Node)]),
      node => Name(Node),
      registered => Registered}
end,

%% Returns a monitored process as a pid if it is local, or else as a description.
Locate = fun
    ({Registered, Node}) when Node =:= node() -> whereis(Registered);
    ({Registered, Node}) -> DescribeRemote(Name(Registered), Name(Registered), Node);
    (Pid) when node(Pid) =:= node() -> Pid;
    (Pid) -> DescribeRemote("a process", <<>>, node(Pid))
end,

IsProcess = fun(Target) -> is_pid(Target) orelse is_map(Target) end,

IsIdleServer = fun(Target) ->
    case is_pid(Target) andalso Info(Target, current_function, undefined) of
        {gen_server, _, _} -> true;
        {gen_statem, _, _} -> true;
        _ -> false
    end
end,

%% The list of a process's monitors takes about as much memory as they do. They are part of the
%% process's memory outside the heap, along with its messages, for which this makes an allowance.
CanListMonitors = fun(Pid) ->
    case process_info(Pid, [memory, total_heap_size, message_queue_len, message_queue_data]) of
        [{_, Memory}, {_, Words}, {_, Messages}, {_, Storage}] ->
            Allowance = Messages * map_get(Storage, #{on_heap => 200, off_heap => 65536}),
            Memory - Words * erlang:system_info(wordsize) - Allowance < Budget div 2;
        undefined ->
            false
    end
end,

%% The Elixir client monitors a Go service both by pid and by name. The name says more.
HasNamedTwin = fun
    (#{registered := <<>>, node := Node}, Targets) ->
        [] =/= [Twin || #{registered := Twin, node := Same} <- Targets, Same =:= Node, Twin =/= <<>>];
    (_, _) ->
        false
end,

%% Returns the processes that Pid may be calling, since a caller monitors its callee. Idle servers
%% are the least likely, so they come last.
Callees = fun(Pid) ->
    Monitors = case CanListMonitors(Pid) of
        true -> lists:sublist(Info(Pid, monitors, []), 20);
        false -> []
    end,
    Targets = [Locate(Target) || {process, Target} <- Monitors, not is_reference(Target)],
    IsUnlikely = fun(Target) -> IsIdleServer(Target) orelse HasNamedTwin(Target, Targets) end,
    {Unlikely, Others} = lists:partition(IsUnlikely, lists:filter(IsProcess, Targets)),
    Others ++ Unlikely
end,

%% A chain of calls ends after eight callers, or where it becomes a cycle.
ChainContinues = fun(Pid, Stack, Callers) ->
    lists:keymember(do_call, 2, Stack)
        andalso length(Callers) < 8
        andalso not lists:member(Pid, Callers)
end,

%% Describes a process, the process that it is calling, and so on.
Chain = fun
    Chain(Remote, _) when is_map(Remote) ->
        [Remote];
    Chain(Pid, Callers) ->
        Stack = Info(Pid, current_stacktrace, []),
        Process = #{
            name => Label(Pid),
            waits => Info(Pid, status, exiting) =:= waiting,
            stack => Frames(Stack),
            reductions => Info(Pid, reductions, 0)
        },
        case ChainContinues(Pid, Stack, Callers) andalso Callees(Pid) of
            [Callee | _] -> [Process | Chain(Callee, [Pid | Callers])];
            _ -> [Process]
        end
end,
