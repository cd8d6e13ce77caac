%% Reads the restart times and the children of supervisors. The state and the child ids may be of
%% any size, so they are read inside the supervisor.
%%
%% Uses:    tools.erl - Select
%% Uses:    runin.erl - Nobody
%% Defines: ReadSupervisor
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
        _ -> too_many
    end
end,

%% Runs in the supervisor, and returns {RestartTimes, Children}. Children may be too_many. Elixir's
%% own supervisors keep their state in a struct.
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
