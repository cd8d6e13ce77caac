%% Looks up the global names that have certain keys.
%%
%% Input:   Wanted - the keys
%% Uses:    tools.erl - Select
%% Uses:    reasons.erl - Shape
%% Uses:    global_table.erl - Hashes, FoldNames
%% Result:  A registry (global.go).
%% Cost:    One hash for each name.

IsWanted = {is_map_key, '$1', {const, maps:from_list(lists:zip(Wanted, Wanted))}},

Matches = FoldNames(fun(Keys, Entries, Found) ->
    Select(lists:zip(Keys, Entries), {'$1', '_'}, [IsWanted], '$_') ++ Found
end, []),

%% The second hash and the shape tell names with the same key apart.
Describe = fun({Key, {Name, _, Pid}}) ->
    [Check] = Hashes([{check, Name}]),
    #{key => Key, check => Check, shape => iolist_to_binary(Shape(Name, 0)), pid => Pid}
end,

%% The entry has a monitor, so its hash changes if the same process sets the lock again.
Lock = case ets:lookup(global_locks, global) of
    [{_, _, [Holder | _]} = Entry] -> #{id => erlang:phash2(Entry), holder => node(element(1, Holder))};
    _ -> #{}
end,

{_, Messages} = process_info(whereis(global_name_server), message_queue_len),

#{sees => nodes(), lock => Lock, is_busy => Messages > 0, names => lists:map(Describe, Matches)}.
