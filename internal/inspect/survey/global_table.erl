%% Reads the table of global's names, without a call to its server, which may be stuck.
%%
%% A name may be a secret, so it is known to the survey only by its key, which is a hash. The
%% remainder of the key assigns the name to a bucket. erlang:phash2/2 has the same result on every
%% node and release.
%%
%% Uses:    budget.erl - LimitHeap
%% Defines: Each, Hashes, FoldNames
%% Cost:    FoldNames copies 500 entries at a time. Its loops run in compiled code.

put('$initial_call', {gonode, query, 0}),
LimitHeap(),

%% Returns [Function(Term, Argument) || Term <- Terms].
Each = fun(Function, Terms, Argument) ->
    lists:zipwith(Function, Terms, lists:duplicate(length(Terms), Argument))
end,

Hashes = fun(Terms) -> Each(fun erlang:phash2/2, Terms, 1 bsl 32) end,

FoldSelected = fun
    FoldSelected(_, Result, '$end_of_table') ->
        Result;
    FoldSelected(Step, Result, {Entries, Continuation}) ->
        {Names, _, _} = lists:unzip3(Entries),
        FoldSelected(Step, Step(Hashes(Names), Entries, Result), ets:select(Continuation))
end,

%% Calls Step(Keys, Entries, Result) for each chunk of the table. An entry is {Name, Node, Pid},
%% because the hash of a pid doesn't depend on its node.
FoldNames = fun(Step, Result) ->
    Pid = {element, 2, '$_'},
    Spec = [{'_', [], [{{{element, 1, '$_'}, {node, Pid}, Pid}}]}],
    ets:safe_fixtable(global_names, true),
    Folded = FoldSelected(Step, Result, ets:select(global_names, Spec, 500)),
    ets:safe_fixtable(global_names, false),
    Folded
end,
