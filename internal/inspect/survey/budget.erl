%% Keeps a query from using much of the node's memory.
%%
%% Defines: Budget, LimitHeap, FoldChunks, FlatMapChunks
%% Cost:    One call of erlang:memory/1.

%% A node that doesn't count its memory has at least that of its processes.
NodeMemory = try erlang:memory(total) catch error:notsup -> 2500 * erlang:system_info(process_count) end,

%% The most memory that a query may use, in bytes.
Budget = max(30 bsl 20, NodeMemory div 10),

%% Has the VM kill the calling process when it exceeds the budget. The VM counts the capacity of the
%% heaps during a garbage collection, of which about half is never touched. It doesn't check at other
%% times, so the limit doesn't protect against a single large result of a BIF.
LimitHeap = fun() ->
    Words = 2 * Budget div erlang:system_info(wordsize),
    process_flag(max_heap_size, #{size => Words, kill => true, error_logger => false})
end,

%% Like lists:foldl/3, but passes up to Size elements at a time.
FoldChunks = fun
    FoldChunks(_, Result, [], _) ->
        Result;
    FoldChunks(Step, Result, List, Size) ->
        Chunk = lists:sublist(List, Size),
        FoldChunks(Step, Step(Chunk, Result), lists:nthtail(length(Chunk), List), Size)
end,

%% Like lists:flatmap/2, but passes up to 1,000 elements at a time.
FlatMapChunks = fun(Function, List) ->
    Step = fun(Chunk, Results) -> [Function(Chunk) | Results] end,
    lists:append(lists:reverse(FoldChunks(Step, [], List, 1000)))
end,
