%% Helper functions for the other programs.
%%
%% Defines: Name, Label, Frames, OwnFrames, Place, InfoOfEach, Select, Largest
%% Cost:    None until a function is called.

%% This value lets gonode top leave out our own processes.
put('$initial_call', {gonode, query, 0}),

Name = fun(Atom) -> atom_to_binary(Atom, utf8) end,

%% Returns the pid of a process and, from OTP 26.2 on, its callback module.
PidLabel = fun(Pid) ->
    try process_info(Pid, {dictionary, '$initial_call'}) of
        {_, {Module, init, 1}} when is_atom(Module) ->
            [pid_to_list(Pid), " (", string:replace(Name(Module), "Elixir.", ""), ")"];
        _ ->
            pid_to_list(Pid)
    catch
        error:badarg -> pid_to_list(Pid)
    end
end,

%% Returns the name under which a process is shown.
Label = fun(Pid) ->
    case process_info(Pid, registered_name) of
        {_, Atom} -> Name(Atom);
        _ -> iolist_to_binary(PidLabel(Pid))
    end
end,

%% A stack frame has either an arity or the arguments, which may be secrets.
FormatArity = fun
    (Arguments) when is_list(Arguments) -> integer_to_list(length(Arguments));
    (Arity) -> integer_to_list(Arity)
end,

%% Formats the innermost frames of a stack as Module:Function/Arity.
Frames = fun(Stack) ->
    [iolist_to_binary([Name(M), ":", Name(F), "/", FormatArity(A)])
     || {M, F, A, _} <- lists:sublist(Stack, 8)]
end,

%% Returns the stack frames that belong to neither OTP nor Elixir.
OwnFrames = fun(Stack) ->
    Apps = [kernel, stdlib, ssl, inets, mnesia, elixir],
    Keys = [application:get_key(App, modules) || App <- Apps],
    Standard = lists:append([erlang:pre_loaded() | [Modules || {ok, Modules} <- Keys]]),
    [Frame || {Module, _, _, _} = Frame <- Stack, not lists:member(Module, Standard)]
end,

%% Formats the innermost of the application's own frames, or else the innermost of all.
Place = fun(Stack) ->
    case Frames(lists:sublist(OwnFrames(Stack) ++ Stack, 1)) of
        [Frame] -> Frame;
        [] -> <<>>
    end
end,

%% The next two functions replace list comprehensions over long lists. They loop in compiled code,
%% which is many times faster than the interpreter.

%% Returns [{process_info(Pid, Item), Pid} || Pid <- Pids].
InfoOfEach = fun(Pids, Item) ->
    Items = lists:duplicate(length(Pids), Item),
    lists:zip(lists:zipwith(fun erlang:process_info/2, Pids, Items), Pids)
end,

%% Returns [Body || Head <- Terms, Guards], given the parts of a match specification.
Select = fun(Terms, Head, Guards, Body) ->
    ets:match_spec_run(Terms, ets:match_spec_compile([{Head, Guards, [Body]}]))
end,

Largest = fun(Terms, Count) -> lists:sublist(lists:reverse(lists:sort(Terms)), Count) end,
