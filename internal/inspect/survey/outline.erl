%% Builds expressions for the body of a match specification that select a few atoms from a term of
%% any size. An expression that fails there returns 'EXIT'.
%%
%% Defines: AnyRef, Outline, FrameOf, FramesOf
%% Cost:    The value of each expression has a small, fixed size.

%% Terms sort as number < atom < reference < pid < tuple < map < list < binary. So min and max can
%% replace a term that may be large with a small one.
AnyRef = make_ref(),

%% Keeps an atom, and replaces any other term with '' or a reference.
AtomOf = fun(Term) -> {max, '', {min, Term, AnyRef}} end,

%% The outline of a term is {Atom, IsTuple, Size, FirstThreeElements, ExceptionFields}.
Outline = fun Outline(Term, Depth) ->
    Elements = case Depth of
        0 -> [];
        _ -> [Outline({element, I, Term}, Depth - 1) || I <- [1, 2, 3]]
    end,
    Fields = [AtomOf({map_get, Key, Term}) || Key <- ['__struct__', reason, term, key]],
    {{AtomOf(Term), {is_tuple, Term}, {size, Term}, Elements, Fields}}
end,

%% The third element of a frame is either an arity or a list of arguments.
FrameOf = fun(Term) ->
    Third = {element, 3, Term},
    Arity = {min, Third, {length, Third}},
    {{AtomOf({element, 1, Term}), AtomOf({element, 2, Term}), Arity, []}}
end,

FramesOf = fun
    FramesOf(_, 0) -> [];
    FramesOf(List, Count) -> [FrameOf({hd, List}) | FramesOf({tl, List}, Count - 1)]
end,
