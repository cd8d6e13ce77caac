%% StartTrace returns a trace session that sends {Time, Reporter, Pid, Reason, Stack} for each logged error. The session is independent of all
%% other tracing, and ends with this process.
%%
%% An event may contain the whole state of a process, and a copy would lose its sharing. So the trace messages have no arguments, and a match
%% specification selects a few atoms from the event. An expression that fails there returns 'EXIT'.
StartTrace = fun() ->
    %% Atoms sort between numbers and references, so AtomOf keeps an atom, and replaces any other term with '' or a reference.
    Ref = make_ref(),
    AtomOf = fun(Term) -> {max, '', {min, Term, Ref}} end,
    Outline = fun Of(Term, Depth) ->
                      {{AtomOf(Term), {is_tuple, Term}, {size, Term}, [Of({element, I, Term}, Depth - 1) || Depth > 0, I <- [1, 2, 3]],
                        [AtomOf({map_get, Key, Term}) || Key <- ['__struct__', reason, term, key]]}}
              end,

    %% The third element of a frame is either an arity or a list of arguments.
    Frame = fun(Term) -> {{AtomOf({element, 1, Term}), AtomOf({element, 2, Term}), {min, {element, 3, Term}, {length, {element, 3, Term}}}, []}} end,
    Stack = element(1, lists:mapfoldl(fun(_, Tail) -> {Frame({hd, Tail}), {tl, Tail}} end, '$2', lists:seq(1, 8))),
    Reason = Outline('$1', 2),

    %% Each row has the patterns for the message and the metadata, the reporter, the pid, the reason and the stack.
    ProcLib = fun(Position) -> {report, #{label => {proc_lib, crash}, report => [lists:duplicate(Position - 1, '_') ++ [{error_info, {'_', '$1', '$2'}} | '_'] | '_']}} end,
    Emulator = #{error_logger => #{emulator => true}},
    Crashes = [{ProcLib(Position), #{}, proc_lib, {self}, Reason, Stack} || Position <- [5, 4]]
        ++ [{{'_', ['$3', '_', {'$1', '$2'}]}, Emulator, other, '$3', Reason, Stack}],
    Others = [{{report, #{label => {supervisor, '_'}, report => ['_', '_', {reason, '$1'}, {offender, [{pid, '$3'} | '_']} | '_']}}, #{}, supervisor, '$3', Reason, []},
              {'_', #{crash_reason => {'$1', '$2'}}, other, {self}, Reason, Stack},
              {{report, #{reason => {'_', '$1', '$2'}}}, #{}, other, {self}, Reason, Stack},
              {{report, #{reason => {'$1', '$2'}}}, #{}, other, {self}, Reason, Stack},
              {{report, #{reason => '$1'}}, #{}, other, {self}, Reason, []},
              {'_', #{mfa => '$1'}, other, {self}, none, [Frame('$1')]},
              {'_', #{}, other, {self}, none, []}],
    IsError = {is_map_key, '$4', {const, #{error => true, critical => true, alert => true, emergency => true}}},
    IsStack = {'orelse', {'=:=', '$2', []}, {'=:=', {size, {hd, '$2'}}, 4}},
    Clauses = fun(Rows, Arguments) ->
                      [{Arguments(#{level => '$4', msg => Message, meta => Meta#{time => '$5'}}), [IsError | [IsStack || Frames =:= Stack]],
                        [{message, {{{min, '$5', Ref}, Reporter, {min, Pid, {{}}}, Why, Frames}}}]}
                       || {Message, Meta, Reporter, Pid, Why, Frames} <- Rows]
              end,

    %% Setting trace flags on 100,000 processes would pause the node for 40 milliseconds, so a process sets its own when it logs an error.
    New = trace:session_create(gonode, self(), []),
    1 = trace:function(New, {logger_backend, log_allowed, 3}, [{[#{level => '$4'}, '_', '_'], [IsError], [{trace, [], [call, arity]}, {message, false}]}], [meta]),

    %% Crashes are counted before the filters, because Elixir drops their reports by default. Other errors only count if they reach a handler,
    %% or pass the primary filters of a node that has no handler. That includes supervisor reports, because a child may have been killed on purpose.
    1 = trace:function(New, {logger_backend, apply_filters, 4}, Clauses(Crashes, fun(Event) -> [primary, Event, '_', '_'] end), [local]),
    Handlers = lists:usort([{Module, log, 2} || #{module := Module} <- logger:get_handler_config()]),
    [trace:function(New, Function, Clauses(Others, fun(Event) -> [Event | lists:duplicate(Arity - 1, '_')] end), [local])
     || {_, _, Arity} = Function <- Handlers ++ [{logger_backend, call_handlers, 3} || Handlers =:= []]],
    New
end,
