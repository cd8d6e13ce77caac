%% Finds out whether any processes have messages, are suspended, or wait in an unusual place. On
%% most nodes, parsing and defining functions costs more than that. So this program defines few,
%% and evaluates waiting.erl only if there is something to describe.
%%
%% Input:   Most - above this many processes, only the registered ones are sampled
%% Input:   Rest - the program waiting.erl
%% Input:   Cap - passed on to waiting.erl
%% Input:   Hold - passed on to waiting.erl
%% Input:   Members - passed on to waiting.erl
%% Uses:    budget.erl - LimitHeap, FoldChunks
%% Uses:    evaluate.erl - Evaluate
%% Result:  A health.Sample, and whether it is complete.
%% Cost:    One process_info/2 call for each process. All loops over the processes run in compiled
%%          code, like InfoOfEach and Select in tools.erl.

put('$initial_call', {gonode, query, 0}),
LimitHeap(),

IsComplete = erlang:system_info(process_count) =< Most,
Pids = case IsComplete of
    true -> processes();
    false -> lists:filter(fun erlang:is_pid/1, lists:map(fun erlang:whereis/1, registered()))
end,

%% The next three match specifications apply to terms of this form:
%% {[{_, {Module, Function, Arity}}, {_, Messages}, {_, Status}], Pid}

%% Returns {Messages, Pid} for each process that has messages.
LengthSpec = ets:match_spec_compile([
    {{['_', {'_', '$1'}, '_'], '$2'}, [{'>', '$1', 0}], [{{'$1', '$2'}}]}
]),

SuspendedSpec = ets:match_spec_compile([{{['_', '_', {'_', suspended}], '$1'}, [], ['$1']}]),

%% Returns {{Module, Function, Arity}, Pid} for each process that is waiting.
WaitingSpec = ets:match_spec_compile([{
    {[{'_', {'$1', '$2', '$3'}}, '_', {'_', '$4'}], '$5'},
    [
        %% A process that waits for a disk is in prim_file, and has the status running.
        {'xor', {'=:=', '$4', waiting}, {'=:=', '$1', prim_file}},
        %% The most common kinds of idle process are excluded, to avoid reading their stacks.
        {'=/=', {{'$1', '$2'}}, {{gen_server, loop}}},
        {'=/=', {{'$1', '$2'}}, {{gen_statem, loop}}},
        {'=/=', {{'$1', '$2'}}, {{gen_fsm, loop}}},
        {'=/=', '$2', loop_receive},
        {'=/=', '$2', fetch_msg},
        {'=/=', '$2', hibernate},
        {'=/=', '$2', loop_hibernate},
        {'=/=', '$2', accept0},
        {'=/=', '$1', application_master},
        {'=/=', '$1', prim_eval}
    ],
    [{{{{'$1', '$2', '$3'}}, '$5'}}]
}]),

%% Adds a chunk of processes to the results, which hold little more than a pid for each process.
ReadChunk = fun(Chunk, {Longest, SuspendedBefore, WaitingBefore}) ->
    Others = lists:delete(self(), Chunk),
    Items = lists:duplicate(length(Others), [current_function, message_queue_len, status]),
    Infos = lists:zip(lists:zipwith(fun erlang:process_info/2, Others, Items), Others),
    Mailboxes = lists:sort(ets:match_spec_run(Infos, LengthSpec) ++ Longest),
    Places = ets:match_spec_run(Infos, WaitingSpec),
    ByFunction = [{Function, proplists:get_all_values(Function, Places)}
                  || Function <- maps:keys(maps:from_list(Places))],
    {lists:sublist(lists:reverse(Mailboxes), 10),
     ets:match_spec_run(Infos, SuspendedSpec) ++ SuspendedBefore,
     ByFunction ++ WaitingBefore}
end,

{Lengths, Suspended, Waiting} = FoldChunks(ReadChunk, {[], [], []}, Pids, 1000),

%% A function is examined if at least five processes are waiting in it. For calls and file
%% operations, one process is enough.
IsCandidate = fun
    ({Module, _, _}) when Module =:= gen; Module =:= prim_file ->
        true;
    (Function) ->
        Chunks = proplists:get_all_values(Function, Waiting),
        lists:sum(lists:map(fun erlang:length/1, Chunks)) >= 5
end,
Candidates = lists:filter(IsCandidate, maps:keys(maps:from_list(Waiting))),

case {Lengths, Suspended, Candidates} of
    {[], [], []} ->
        #{complete => IsComplete};
    _ ->
        Evaluate(Rest, #{
            'Sampled' => Pids,
            'IsComplete' => IsComplete,
            'Lengths' => Lengths,
            'Suspended' => Suspended,
            'Waiting' => Waiting,
            'Candidates' => Candidates,
            'Cap' => Cap,
            'Hold' => Hold,
            'Members' => Members
        })
end.
