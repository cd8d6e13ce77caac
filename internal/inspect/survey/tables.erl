%% Finds the largest ETS tables, the longest RabbitMQ queues, the most common kind of process, and
%% the owner of the most ports.
%%
%% Input:   Lines - how many tables and queues to return
%% Uses:    tools.erl - Name, Label, Place, InfoOfEach, Select, Largest
%% Uses:    queues.erl - LongestQueues
%% Result:  Part of a health.Inside.
%% Cost:    Reads the size of every table, the owner of every port, and up to 50,000 stacks.

Occurrences = fun(Value, Values) ->
    length(Select(Values, '$1', [{'=:=', '$1', {const, Value}}], true))
end,

%% Takes {{Item, Value}, _} pairs, and returns {Count, Value} for the most common value. Counting
%% all values in the interpreter would be slow, so it tries ten evenly spread ones of the sorted
%% list. Those include any value that makes up a tenth of it.
MostCommon = fun(Infos) ->
    Values = lists:sort(Select(Infos, {{'_', '$1'}, '_'}, [], '$1')),
    Candidates = [lists:nth(1 + I * length(Values) div 10, Values) || I <- lists:seq(0, 9)],
    lists:max([{Occurrences(Value, Values), Value} || Value <- Candidates])
end,

PortOwner = fun() ->
    Ports = erlang:ports(),
    Items = lists:duplicate(length(Ports), connected),
    Owners = lists:zip(lists:zipwith(fun erlang:port_info/2, Ports, Items), Ports),
    {Count, Owner} = MostCommon(Owners),
    #{name => Label(Owner), count => Count}
end,

CommonPlace = fun() ->
    Newest = lists:sublist(lists:reverse(processes()), 50000),
    {Count, Stack} = MostCommon(InfoOfEach(Newest, current_stacktrace)),
    #{name => Place(Stack), count => Count}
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

Tables = fun() ->
    Sizes = [{ets:info(Table, memory), Table} || Table <- ets:all()],
    Existing = Select(Sizes, {'$1', '_'}, [{is_integer, '$1'}], '$_'),
    lists:flatmap(DescribeTable, Largest(Existing, Lines))
end,

#{port_owner => PortOwner(),
  common_place => CommonPlace(),
  tables => Tables(),
  queues => try LongestQueues(0, Lines) catch _:_ -> [] end}.
