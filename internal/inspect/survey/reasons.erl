%% Describes exit reasons. The values in a reason may be secrets, so only its atoms are shown.
%%
%% Uses:    tools.erl - Name, Frames, Place
%% Defines: Shape, Explain
%% Cost:    A call reads only the outer levels of a reason, and does not copy it.

%% Formats the atoms of a term, for example as {badmatch, {error, _}}. Depth starts at 0.
Shape = fun
    Shape(Atom, _) when is_atom(Atom) ->
        Name(Atom);
    Shape(Tuple, Depth) when tuple_size(Tuple) =< 6, Depth < 4 ->
        Elements = [Shape(Element, Depth + 1) || Element <- tuple_to_list(Tuple)],
        ["{", lists:join(", ", Elements), "}"];
    Shape(#{'__struct__' := Struct} = Exception, Depth) when Depth < 4 ->
        Values = [maps:get(Key, Exception, []) || Key <- [reason, term, key]],
        Details = [[" (", Shape(Value, Depth + 1), ")"]
                   || Value <- Values, is_atom(Value) orelse is_tuple(Value)],
        [Shape(Struct, Depth) | Details];
    Shape(_, _) ->
        "_"
end,

%% A process can exit with any term, so what looks like a stack may not be one.
ExplainStack = fun(Stack) ->
    try
        #{stack => Frames(Stack), place => Place(lists:sublist(Stack, 32))}
    catch
        _:_ -> #{}
    end
end,

%% Returns a health.Crash for an exit reason.
Explain = fun
    Explain({_Class, Reason, [{_, _, _, _} | _] = Stack}) ->
        Explain({Reason, Stack});
    Explain({Reason, [{_, _, _, _} | _] = Stack}) ->
        maps:merge(Explain(Reason), ExplainStack(Stack));
    Explain(Reason) ->
        #{reason => iolist_to_binary(Shape(Reason, 0))}
end,
