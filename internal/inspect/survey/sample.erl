%% Returns a health.Sample. Parsing and defining functions costs more than inspecting all processes, so the program in Rest (waiting.erl) is only
%% evaluated if there is something to describe.
put('$initial_call', {gonode, query, 0}),
IsComplete = erlang:system_info(process_count) =< Most,
Pids = case IsComplete of true -> lists:delete(self(), processes()); false -> [Pid || Name <- registered(), Pid <- [whereis(Name)], is_pid(Pid)] end,
All = lists:zip(lists:zipwith(fun erlang:process_info/2, Pids, lists:duplicate(length(Pids), [current_function, message_queue_len, status])), Pids),
Lengths = ets:match_spec_run(All, ets:match_spec_compile([{{['_', {'_', '$1'}, '_'], '$2'}, [{'>', '$1', 0}], [{{'$1', '$2'}}]}])),
Suspended = ets:match_spec_run(All, ets:match_spec_compile([{{['_', '_', {'_', suspended}], '$1'}, [], ['$1']}])),

%% The most common kinds of idle process are excluded first, to avoid reading their stacks. A process that waits for a disk has the status running.
Waiting = ets:match_spec_run(All, ets:match_spec_compile([{
    {[{'_', {'$1', '$2', '$3'}}, '_', {'_', '$4'}], '$5'},
    [{'xor', {'=:=', '$4', waiting}, {'=:=', '$1', prim_file}}, {'=/=', {{'$1', '$2'}}, {{gen_server, loop}}}, {'=/=', '$2', loop_receive}, {'=/=', '$2', fetch_msg},
     {'=/=', '$2', hibernate}, {'=/=', '$2', loop_hibernate}, {'=/=', '$2', accept0}, {'=/=', '$1', application_master}, {'=/=', '$1', prim_eval}],
    [{{{{'$1', '$2', '$3'}}, '$5'}}]}])),

%% A function is examined if at least five processes are waiting in it. For calls and file operations, one process is enough.
Functions = maps:keys(maps:from_list(Waiting)),
Candidates = lists:usort((element(1, lists:unzip(Waiting)) -- lists:append(lists:duplicate(4, Functions)))
                      ++ ets:match_spec_run(Functions, ets:match_spec_compile([{{gen, '_', '_'}, [], ['$_']}, {{prim_file, '_', '_'}, [], ['$_']}]))),
case {Lengths, Suspended, Candidates} of
    {[], [], []} -> #{complete => IsComplete};
    _ -> element(2, erl_eval:exprs(element(2, erl_parse:parse_exprs(element(2, erl_scan:string(binary_to_list(Rest))))),
                                   [{'Candidates', Candidates}, {'Cap', Cap}, {'Hold', Hold}, {'IsComplete', IsComplete}, {'Lengths', Lengths},
                                    {'Pids', Pids}, {'Suspended', Suspended}, {'Waiting', Waiting}], none))
end.
