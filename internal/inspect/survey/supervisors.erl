%% Reads the restart times and the children of supervisors. The state and the child ids may be of
%% any size, so they are read inside the supervisor.
%%
%% Uses:    tools.erl - Select
%% Uses:    runin.erl - RunIn, Nobody
%% Defines: AskSupervisor, AskIfIdle
%% Cost:    A call costs the supervisor about as much as supervisor:which_children/1.

NodeStart = erlang:convert_time_unit(erlang:system_info(start_time), native, second),

%% A supervisor keeps the times of its latest restarts in its state, newest first. The layout of the
%% state is private, and differs between OTP releases, supervisor2 and Elixir. So the field is
%% recognized by its shape: a list of monotonic times in seconds, later than the node's start.
RestartTimes = fun(Fields) ->
    Now = erlang:monotonic_time(second),
    IsTime = [{is_integer, '$1'}, {'>=', '$1', NodeStart}, {'=<', '$1', Now}],
    case Select(Fields, ['$1' | '_'], IsTime, '$_') of
        [Times | _] -> Times;
        [] -> []
    end
end,

%% Turns {Id, Pid, Type, Modules} into {Name, Pid, Type, HasId}. The name is the id if that is an
%% atom, or else the module. ets copies every variable in the body of a match specification, so no
%% other id may appear there.
ChildSpec = ets:match_spec_compile([
    {{undefined, '$2', '$3', ['$4' | '_']}, [], [{{'$4', '$2', '$3', false}}]},
    {{'$1', '$2', '$3', '_'},
     [{is_atom, '$1'}, {'=/=', '$1', undefined}],
     [{{'$1', '$2', '$3', true}}]},
    {{'_', '$2', '$3', ['$4' | '_']}, [], [{{'$4', '$2', '$3', true}}]},
    {{'_', '$2', '$3', '_'}, [], [{{'A child', '$2', '$3', true}}]}
]),

ListChildren = fun(Module, State) ->
    case element(2, Module:handle_call(which_children, {Nobody, none}, State)) of
        Children when length(Children) =< 100 -> ets:match_spec_run(Children, ChildSpec);
        _ -> []
    end
end,

%% Runs in the supervisor. Elixir's own supervisors keep their state in a struct.
ReadSupervisor = fun(State) ->
    case get('$initial_call') of
        {Behaviour, _, _} when Behaviour =:= supervisor; Behaviour =:= supervisor2 ->
            {Module, Fields} = case State of
                #{'__struct__' := Struct} -> {Struct, maps:values(State)};
                _ -> {Behaviour, tuple_to_list(State)}
            end,
            {RestartTimes(Fields), ListChildren(Module, State)};
        _ ->
            {[], []}
    end
end,

%% Returns {RestartTimes, Children}, or two empty lists if there is no reply in time.
AskSupervisor = fun(Pid, Timeout) ->
    case RunIn(Pid, ReadSupervisor, Timeout) of
        {ok, Found} -> Found;
        timeout -> {[], []}
    end
end,

%% A child that is merely declared as a supervisor might crash on a system message.
IsInServerLoop = fun
    ({erlang, hibernate, 3}, _) ->
        true;
    (_, Stack) ->
        Modules = [Module || {Module, Function, _, _} <- Stack, Function =/= call],
        lists:member(gen_server, Modules) orelse lists:member(supervisor, Modules)
end,

%% A supervisor with a large heap has too many children, and a busy one would delay the query.
CanAsk = fun(Pid) ->
    Items = [total_heap_size, message_queue_len, current_function, current_stacktrace],
    case process_info(Pid, Items) of
        [{_, Words}, {_, Messages}, {_, Function}, {_, Stack}] when Words < 200000, Messages < 3 ->
            IsInServerLoop(Function, Stack);
        _ ->
            false
    end
end,

%% Like AskSupervisor, but also returns empty lists for a process that shouldn't be queried.
AskIfIdle = fun(Pid, Timeout) ->
    case CanAsk(Pid) of
        true -> AskSupervisor(Pid, Timeout);
        false -> {[], []}
    end
end,
