%% Describes logged errors, for watch.erl. The text of a log message may contain secrets, so an
%% error is described by its reason, or by the function that logged it.
%%
%% Input:   Examples - {Outline, Stack} for each error, as trace.erl has selected them
%% Uses:    tools.erl - Place
%% Uses:    reasons.erl - Explain
%% Result:  A list of health.Crash.
%% Cost:    Independent of the node's size, and of the size of the errors.

%% In an outline, 'EXIT' stands for a missing field, and '' for a number.
RestoreException = fun(Struct, Values) ->
    Fields = lists:zip([reason, term, key], Values),
    Present = [{Key, Value} || {Key, Value} <- Fields, Value =/= 'EXIT', Value =/= ''],
    maps:from_list([{'__struct__', Struct} | Present])
end,

%% Turns an outline into a term with the shape of the original reason. [] takes the place of
%% everything that the outline has left out.
Restore = fun
    Restore({_, true, Size, [_ | _] = FirstThree, _}) when Size =< 6 ->
        Elements = lists:map(Restore, FirstThree) ++ [[], [], []],
        list_to_tuple(lists:sublist(Elements, Size));
    Restore({_, _, _, _, [Struct | Values]}) when is_atom(Struct), Struct =/= 'EXIT' ->
        RestoreException(Struct, Values);
    Restore({Atom, _, _, _, _}) when Atom =/= '' ->
        Atom;
    Restore(_) ->
        []
end,

DescribeError = fun({Outline, Selected}) ->
    Stack = [Frame || {M, F, A, _} = Frame <- Selected, is_atom(M), is_atom(F), is_integer(A)],
    case {Outline, Stack} of
        {none, _} -> #{place => Place(Stack)};
        {_, []} -> Explain(Restore(Outline));
        {_, _} -> Explain({Restore(Outline), Stack})
    end
end,

lists:map(DescribeError, Examples).
