%% Finds the largest ETS tables, the longest RabbitMQ queues, the most common kind of process, and
%% the owner of the most ports.
%%
%% Input:   Lines - how many tables and queues to return
%% Uses:    tools.erl - Name, Label, Place, Select, Largest
%% Uses:    budget.erl - LimitHeap, FlatMapChunks
%% Uses:    stacks.erl - GroupByStack
%% Uses:    queues.erl - LongestQueues
%% Result:  Part of a health.Inside.
%% Cost:    Reads the size of every table, the owner of every port, and up to 50,000 stacks.

LimitHeap(),

Occurrences = fun(Value, Values) ->
    length(Select(Values, '$1', [{'=:=', '$1', {const, Value}}], true))
end,

%% Returns {Count, Value} for the most common value. Counting all values in the interpreter would
%% be slow, so it tries ten evenly spread ones of the sorted list. Those include any value that
%% makes up a tenth of it.
MostCommon = fun(Unsorted) ->
    Values = lists:sort(Unsorted),
    Candidates = [lists:nth(1 + I * length(Values) div 10, Values) || I <- lists:seq(0, 9)],
    lists:max([{Occurrences(Value, Values), Value} || Value <- Candidates])
end,

OwnersOf = fun(Ports) ->
    Items = lists:duplicate(length(Ports), connected),
    Select(lists:zipwith(fun erlang:port_info/2, Ports, Items), {'_', '$1'}, [], '$1')
end,

PortOwner = fun() ->
    {Count, Owner} = MostCommon(FlatMapChunks(OwnersOf, erlang:ports())),
    #{name => Label(Owner), count => Count}
end,

Newest = fun(Pids, Count) -> lists:reverse(lists:nthtail(max(0, length(Pids) - Count), Pids)) end,

CommonPlace = fun() ->
    Groups = GroupByStack(Newest(processes(), 50000)),
    {Count, Common} = lists:max([{length(Members), Stack} || {Stack, Members} <- Groups]),
    #{name => Place(Common), count => Count}
end,

%% ets:info/2 returns undefined for a table that has just been deleted.
DescribeTable = fun({Words, Table}) ->
    case ets:info(Table, owner) of
        undefined ->
            [];
        Owner ->
            [#{name => Name(ets:info(Table, name)),
               owner => Label(Owner),
               bytes => Words * erlang:system_info(wordsize)}]
    end
end,

LargestTables = fun(Tables) ->
    Sizes = [{ets:info(Table, memory), Table} || Table <- Tables],
    Largest(Select(Sizes, {'$1', '_'}, [{is_integer, '$1'}], '$_'), Lines)
end,

Tables = fun() ->
    lists:flatmap(DescribeTable, Largest(FlatMapChunks(LargestTables, ets:all()), Lines))
end,

#{port_owner => PortOwner(),
  common_place => CommonPlace(),
  tables => Tables(),
  queues => try LongestQueues(0, Lines) catch _:_ -> [] end}.
