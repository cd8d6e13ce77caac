%% Finds out from outside whether a process is a supervisor that can be queried. Any process may be
%% declared as a supervisor. A system message might crash it, or restart the timeout of a gen_server.
%%
%% Defines: Readiness, IsRestarting
%% Cost:    A few process_info/2 calls. Before OTP 26.2, one of them prints the process's stack.

%% A backtrace has a line for each variable on the stack, and one of those is the callback module of
%% gen_server. In OTP 26, the module is the first field of the record callback_cache. The libraries
%% that have copied Elixir's DynamicSupervisor are recognized by its state.
IsBacktraceOfSupervisor = fun(Text) ->
    Signs = [<<" supervisor\n">>, <<" supervisor2\n">>, <<" 'Elixir.DynamicSupervisor'\n">>,
             <<"{callback_cache,supervisor,">>, <<"{callback_cache,supervisor2,">>,
             <<"{callback_cache,'Elixir.DynamicSupervisor',">>, <<"max_seconds=>">>],
    binary:match(Text, <<"(gen_server:">>) =/= nomatch andalso binary:match(Text, Signs) =/= nomatch
end,

%% Before OTP 26.2, the initial call could only be read by copying the whole dictionary, which may
%% be of any size. A backtrace prints at most about 200 KB of each variable.
LooksLikeSupervisor = fun(Pid) ->
    case process_info(Pid, [trap_exit, current_function, stack_size]) of
        %% A hibernating process has no stack, but no timeout either.
        [{_, true}, {_, {erlang, hibernate, 3}}, _] ->
            true;
        [{_, true}, _, {_, Words}] when Words > 150 ->
            unknown;
        [{_, true}, _, _] ->
            case process_info(Pid, backtrace) of
                {_, Text} -> IsBacktraceOfSupervisor(Text);
                undefined -> false
            end;
        _ ->
            false
    end
end,

%% Returns true, false or unknown.
IsSupervisor = fun(Pid) ->
    try process_info(Pid, {dictionary, '$initial_call'}) of
        {_, {Behaviour, _, _}} -> Behaviour =:= supervisor orelse Behaviour =:= supervisor2;
        _ -> false
    catch
        error:badarg -> LooksLikeSupervisor(Pid)
    end
end,

%% Returns ready, busy, too_large or no_supervisor, which includes a process that has exited. A
%% supervisor is busy if it has at least Backlog messages, so that queries don't pile up. In one with
%% a large heap, a query could cause a garbage collection that needs as much memory again.
Readiness = fun(Pid, Backlog) ->
    case {IsSupervisor(Pid), process_info(Pid, [total_heap_size, message_queue_len])} of
        {false, _} -> no_supervisor;
        {_, undefined} -> no_supervisor;
        {unknown, _} -> busy;
        {_, [{_, Words}, _]} when Words >= 200000 -> too_large;
        {_, [_, {_, Messages}]} when Messages >= Backlog -> busy;
        _ -> ready
    end
end,

%% Returns true if the stack of a supervisor shows that it is restarting a child.
IsRestarting = fun(Pid) ->
    case process_info(Pid, current_stacktrace) of
        {_, Stack} -> lists:keymember(restart, 2, Stack) orelse lists:keymember(restart_child, 2, Stack);
        undefined -> false
    end
end,
