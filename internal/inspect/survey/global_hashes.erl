%% Lists the hashes of the global names in some buckets.
%%
%% Input:   Buckets - the number of buckets
%% Input:   Wanted - the buckets to list, counted from 0
%% Uses:    global_table.erl - Hashes, FoldNames
%% Result:  A nameHash (global_search.go) for each of their names.
%% Cost:    Two hashes for each name, and six words for each that is listed.

IsWanted = {is_map_key, {'rem', '$1', Buckets}, {const, maps:from_list(lists:zip(Wanted, Wanted))}},
Spec = ets:match_spec_compile([{{'$1', '$2'}, [IsWanted], [['$1', '$2']]}]),

FoldNames(fun(Keys, Entries, Found) ->
    ets:match_spec_run(lists:zip(Keys, Hashes(Entries)), Spec) ++ Found
end, []).
