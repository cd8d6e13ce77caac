%% Sums up the global names in each bucket, so that nodes can be compared without listing them.
%%
%% Input:   Buckets - the number of buckets
%% Uses:    kernel.erl - ConnectAll
%% Uses:    global_table.erl - Each, Hashes, FoldNames
%% Result:  A digests (global.go).
%% Cost:    Two hashes for each name.

%% With these settings, a node doesn't share its names with all nodes that it is connected to.
TakesPart = ConnectAll andalso application:get_env(kernel, global_groups, []) =:= [],

Digests = fun() ->
    Sums = atomics:new(Buckets, []),
    Add = fun(Keys, Entries, Count) ->
        Indexes = Each(fun erlang:'+'/2, Each(fun erlang:'rem'/2, Keys, Buckets), 1),
        lists:zipwith3(fun atomics:add/3, lists:duplicate(length(Keys), Sums), Indexes, Hashes(Entries)),
        Count + length(Keys)
    end,
    Total = FoldNames(Add, 0),
    #{takes_part => true,
      sees => nodes(),
      count => Total,
      sums => lists:zipwith(fun atomics:get/2, lists:duplicate(Buckets, Sums), lists:seq(1, Buckets))}
end,

case TakesPart of
    true -> Digests();
    false -> #{takes_part => false}
end.
