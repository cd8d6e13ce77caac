%% Finds out whether any processes have messages, are suspended, or wait in an unusual place. On
%% most nodes, parsing and defining functions costs more than that. So this program defines none,
%% and evaluates waiting.erl only if there is something to describe.
%%
%% Input:   Most - above this many processes, only the registered ones are sampled
%% Input:   Rest - the program waiting.erl
%% Input:   Cap - passed on to waiting.erl
%% Input:   Hold - passed on to waiting.erl
%% Uses:    evaluate.erl - Evaluate
%% Result:  A health.Sample, and whether it is complete.
%% Cost:    One process_info/2 call for each process. All loops over the processes run in compiled
%%          code, like InfoOfEach and Select in tools.erl.

put('$initial_call', {gonode, query, 0}),

IsComplete = erlang:system_info(process_count) =< Most,
Pids = case IsComplete of
    true -> lists:delete(self(), processes());
    false -> lists:filter(fun erlang:is_pid/1, lists:map(fun erlang:whereis/1, registered()))
end,

%% Each element is {[{_, {Module, Function, Arity}}, {_, Messages}, {_, Status}], Pid}.
All = lists:zip(
    lists:zipwith(
        fun erlang:process_info/2,
        Pids,
        lists:duplicate(length(Pids), [current_function, message_queue_len, status])
    ),
    Pids
),

%% {Messages, Pid} for each process that has messages.
Lengths = ets:match_spec_run(All, ets:match_spec_compile([
    {{['_', {'_', '$1'}, '_'], '$2'}, [{'>', '$1', 0}], [{{'$1', '$2'}}]}
])),

Suspended = ets:match_spec_run(All, ets:match_spec_compile([
    {{['_', '_', {'_', suspended}], '$1'}, [], ['$1']}
])),

%% {{Module, Function, Arity}, Pid} for each process that is waiting.
Waiting = ets:match_spec_run(All, ets:match_spec_compile([{
    {[{'_', {'$1', '$2', '$3'}}, '_', {'_', '$4'}], '$5'},
    [
        %% A process that waits for a disk is in prim_file, and has the status running.
        {'xor', {'=:=', '$4', waiting}, {'=:=', '$1', prim_file}},
        %% The most common kinds of idle process are excluded, to avoid reading their stacks.
        {'=/=', {{'$1', '$2'}}, {{gen_server, loop}}},
        {'=/=', '$2', loop_receive},
        {'=/=', '$2', fetch_msg},
        {'=/=', '$2', hibernate},
        {'=/=', '$2', loop_hibernate},
        {'=/=', '$2', accept0},
        {'=/=', '$1', application_master},
        {'=/=', '$1', prim_eval}
    ],
    [{{{{'$1', '$2', '$3'}}, '$5'}}]
}])),

%% A function is examined if at least five processes are waiting in it, so that it remains after
%% removing each function four times. For calls and file operations, one process is enough.
Functions = maps:keys(maps:from_list(Waiting)),
Crowded = element(1, lists:unzip(Waiting)) -- lists:append(lists:duplicate(4, Functions)),
Candidates = lists:usort(Crowded ++ ets:match_spec_run(Functions, ets:match_spec_compile([
    {{gen, '_', '_'}, [], ['$_']},
    {{prim_file, '_', '_'}, [], ['$_']}
]))),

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
            'Hold' => Hold
        })
end.
