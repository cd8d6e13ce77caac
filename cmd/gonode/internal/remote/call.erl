%% Calls a function, whose output goes to the command. Any process that the function leaves running
%% would crash if it printed after the command exits, so these processes get the node's console as
%% their group leader.
%%
%% Input:   Module - the module of the function
%% Input:   Function - its name
%% Input:   Arguments - its arguments
%% Result:  {ok, Value}, or {Class, Reason, Stack} for an exception.
%% Cost:    A helper process traces the call. Only if the function has spawned a process, the helper
%%          reads the group leader of every process, which takes seconds on a large node.

Caller = self(),
Command = group_leader(),

MoveOutputTo = fun(Console) ->
    [group_leader(Console, Pid)
     || Pid <- processes(), process_info(Pid, group_leader) =:= {group_leader, Command}]
end,

MoveOutputToConsole = fun() ->
    case whereis(user) of
        Console when is_pid(Console) ->
            MoveOutputTo(Console),
            %% Once more, for the processes that were spawned in the meantime.
            MoveOutputTo(Console);
        _ ->
            ok
    end
end,

AwaitEndOfCall = fun() ->
    monitor(process, Caller),
    receive
        over -> ok;
        {'DOWN', _, _, _, _} -> ok
    end,
    Ref = erlang:trace_delivered(Caller),
    receive
        {trace_delivered, _, Ref} -> ok
    end
end,

Helper = spawn(fun() ->
    AwaitEndOfCall(),
    receive
        {trace, _, spawn, _, _} -> MoveOutputToConsole()
    after 0 ->
        ok
    end
end),

try
    erlang:trace(Caller, true, [procs, {tracer, Helper}])
catch
    %% Another tracer is already attached, so assume that the function spawns a process.
    _:_ -> Helper ! {trace, Caller, spawn, none, none}
end,

IsOfFunction = fun(Frame) -> element(1, Frame) =/= erl_eval end,

Answer = try
    {ok, apply(Module, Function, Arguments)}
catch
    Class:Reason:Stack -> {Class, Reason, lists:takewhile(IsOfFunction, Stack)}
end,
Helper ! over,

%% This call returns when the function's log messages have been handled.
try sys:get_state(logger_proxy, 1000) catch _:_ -> ok end,
Answer.
