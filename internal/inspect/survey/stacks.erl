%% Groups processes by their stacks. A stack takes kilobytes, because it contains file names.
%%
%% Uses:    tools.erl - InfoOfEach
%% Uses:    budget.erl - FoldChunks
%% Defines: GroupByStack
%% Cost:    A call reads the stack of each process, and holds up to 200 stacks at a time.

AddStacks = fun(Pids, Groups) ->
    Stacks = InfoOfEach(Pids, current_stacktrace),
    AddGroup = fun
        ({_, Stack} = Info, Found) when map_size(Found) < 100; is_map_key(Stack, Found) ->
            Members = proplists:get_all_values(Info, Stacks),
            Found#{Stack => lists:reverse(Members, maps:get(Stack, Found, []))};
        (_, Found) ->
            Found
    end,
    lists:foldl(AddGroup, Groups, maps:keys(maps:from_list(Stacks)))
end,

%% Returns {Stack, Members} for the first 100 different stacks. The members keep their order.
GroupByStack = fun(Pids) ->
    Groups = FoldChunks(AddStacks, #{}, Pids, 100),
    [{Stack, lists:reverse(Members)} || {Stack, Members} <- maps:to_list(Groups)]
end,
