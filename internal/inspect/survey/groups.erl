%% Finds groups of waiting processes that have the same stack, and checks whether they keep waiting.
%%
%% Input:   Waiting - {Function, Pids} for each chunk of waiting processes, the newest chunk first
%% Input:   Cap - how many processes to examine in each function
%% Uses:    tools.erl - InfoOfEach, Select, Largest
%% Uses:    stacks.erl - GroupByStack
%% Uses:    targets.erl - Spread, Shares
%% Defines: FindGroups, Recheck
%% Cost:    FindGroups reads up to Cap stacks for each function. Both read the members' reductions.

%% A process that waits in its outermost function, such as the loop of a server, is idle. So is an
%% acceptor.
IsIdle = fun
    ([{Module, _, _, _} | _]) when Module =:= prim_inet; Module =:= prim_file ->
        false;
    (Stack) ->
        Calls = [F || {M, F, _, _} <- Stack, M =/= proc_lib, F =/= execute_call],
        length(Calls) < 2 orelse lists:keymember(accept, 2, Stack)
end,

%% Returns at most Cap processes. Half of them are the newest, among which a new problem shows
%% first. The others are spread evenly, because the newest callers are the last to leave a queue.
Pick = fun
    (All) when length(All) =< Cap ->
        lists:reverse(All);
    (All) ->
        Half = Cap div 2,
        Older = length(All) - Half,
        lists:reverse(lists:nthtail(Older, All), Spread(All, Older, Half))
end,

%% The size comes first in a group, so that groups sort by it.
GroupsInFunction = fun(Function) ->
    All = lists:append(lists:reverse(proplists:get_all_values(Function, Waiting))),
    Unseen = max(0, length(All) - Cap),
    [{length(Members), Stack, Members, Unseen}
     || {Stack, Members} <- GroupByStack(Pick(All)), not IsIdle(Stack)]
end,

%% Records what the members of a group wait for, and then their reductions.
Observe = fun({Count, [{Module, _, _, _} | _] = Stack, Members, Unseen}) ->
    Targets = Shares(Module, Members),
    #{count => Count,
      stack => Stack,
      unseen => Unseen,
      targets => Targets,
      reductions => InfoOfEach(Members, reductions)}
end,

%% Observes the 30 largest groups in the given functions.
FindGroups = fun(Functions) ->
    KeepLargest = fun(Function, Groups) -> Largest(GroupsInFunction(Function) ++ Groups, 30) end,
    lists:map(Observe, lists:foldl(KeepLargest, [], Functions))
end,

%% Returns the members that have hardly run since Observe. They may have used a few reductions,
%% because each query about a process costs it one, and a slow disk still completes an occasional
%% operation.
StillWaiting = fun(#{stack := [{Module, _, _, _} | _], reductions := Before}, After) ->
    Allowed = case Module of
        prim_file -> 100;
        _ -> 15
    end,
    Pairs = lists:zip(Before, After),
    Pair = {{{'_', '$1'}, '$3'}, {{'_', '$2'}, '_'}},
    Select(Pairs, Pair, [{'=<', {'-', '$2', '$1'}, Allowed}], '$3')
end,

%% Returns one part of a group for each of its targets. A small group is dropped if all of its
%% members have moved on.
Recheck = fun(#{count := Count, targets := Targets, reductions := Before} = Group) ->
    {_, Members} = lists:unzip(Before),
    After = InfoOfEach(Members, reductions),
    Exited = Select(After, {undefined, '$1'}, [], '$1'),
    case StillWaiting(Group, After) of
        [] when Count < 5 ->
            [];
        Stayed ->
            [Group#{stayed => Stayed, exited => Exited, target => Target, share => Share}
             || {Target, Share} <- Targets]
    end
end,
