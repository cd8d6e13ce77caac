%% Counts the rows in the Mnesia tables that this node has loaded.
%%
%% Uses:    tools.erl - Name
%% Uses:    print.erl - Names, Print
%% Result:  A health.Copies, whose origin is empty if Mnesia isn't running.
%% Cost:    A few lookups for each table, and calls to dets for one that is only on disc. It
%%          waits for 100 ms.

%% Other storage types than these may have to read a whole table to count it. A table can be
%% deleted at any time.
Count = fun(Table) ->
    try
        Storage = mnesia:table_info(Table, storage_type),
        true = lists:member(Storage, [ram_copies, disc_copies, disc_only_copies]),
        true = mnesia:table_info(Table, where_to_read) =:= node(),
        false = mnesia:table_info(Table, local_content),
        [{Table, Storage, mnesia:table_info(Table, size) + 0}]
    catch
        _:_ -> []
    end
end,

%% The nodes don't count at exactly the same time, so their counts can only be compared if the table
%% keeps its size for a while.
KeepSteady = fun(_, Counts) ->
    timer:sleep(25),
    [Each || {Table, _, _} = Each <- Counts, Count(Table) =:= [Each]]
end,

Copies = fun() ->
    Tables = lists:sort(mnesia:system_info(local_tables)) -- [schema],
    Counts = lists:flatmap(Count, lists:sublist(Tables, 1000)),
    OnDisc = [Each || {_, Storage, _} = Each <- Counts, Storage =/= ram_copies],
    Steady = lists:foldl(KeepSteady, lists:sublist(OnDisc, 100), lists:seq(1, 4)),
    #{origin => Print(mnesia:table_info(schema, cookie)),
      running => Names(mnesia:system_info(running_db_nodes)),
      rows => maps:from_list([{Name(Table), Rows} || {Table, _, Rows} <- Counts]),
      steady => [Name(Table) || {Table, _, _} <- Steady]}
end,

case is_pid(whereis(mnesia_controller)) andalso mnesia:system_info(is_running) =:= yes of
    true -> Copies();
    false -> #{}
end.
