%% Lists the busiest or largest processes, with the node's totals.
%%
%% Input:   Order - <<"reductions">>, <<"messages">> or <<"memory">>
%% Input:   Lines - how many processes to return
%% Input:   Wait - how long to count reductions, in milliseconds; 0 for not at all
%% Uses:    tools.erl - OwnFrames, InfoOfEach, Largest
%% Result:  A contract.Top.
%% Cost:    Up to three process_info/2 calls for each process. The order by memory costs the most,
%%          because it reads each process's list of binaries, in an interpreted loop.

OtherProcesses = fun() -> lists:delete(self(), processes()) end,

%%% Reductions

%% Returns a map from each pid to the result of process_info(Pid, reductions).
ReadReductions = fun() ->
    {Infos, Pids} = lists:unzip(InfoOfEach(OtherProcesses(), reductions)),
    maps:from_list(lists:zip(Pids, Infos))
end,

{Before, After} = case Wait of
    0 ->
        {#{}, #{}};
    _ ->
        AtStart = ReadReductions(),
        timer:sleep(Wait),
        {AtStart, ReadReductions()}
end,

WorkDone = fun(Pid) ->
    case {maps:get(Pid, After, undefined), maps:get(Pid, Before, undefined)} of
        {{_, Now}, {_, Then}} -> Now - Then;
        {{_, Now}, _} -> Now;
        _ -> 0
    end
end,

%%% Memory

%% The memory of a process doesn't include large binaries, which several processes may share. This
%% divides the size of each binary by its number of references, and returns the sum.
ShareOfBinaries = fun(Binaries) ->
    {_, Sizes, References} = lists:unzip3(Binaries),
    Ones = lists:duplicate(length(References), 1),
    Divisors = lists:zipwith(fun erlang:max/2, References, Ones),
    lists:sum(lists:zipwith(fun erlang:'div'/2, Sizes, Divisors))
end,

MemoryKey = fun(Pid) ->
    case process_info(Pid, [memory, binary]) of
        [{_, Memory}, {_, []}] -> [{Memory, Pid}];
        [{_, Memory}, {_, Binaries}] -> [{Memory + ShareOfBinaries(Binaries), Pid}];
        undefined -> []
    end
end,

%%% Rows

%% Some rows will be dropped, because their processes are our own or have exited.
Wanted = Lines + 10,

%% Returns {Value, Pid} for the processes that may be listed.
SortKeys = fun
    (<<"reductions">>) ->
        Busy = maps:to_list(After) -- maps:to_list(Before),
        Filler = lists:sublist(maps:to_list(After), Wanted),
        lists:usort([{WorkDone(Pid), Pid} || {Pid, _} <- Busy ++ Filler]);
    (<<"messages">>) ->
        Infos = InfoOfEach(OtherProcesses(), message_queue_len),
        [{Messages, Pid} || {{_, Messages}, Pid} <- Infos];
    (<<"memory">>) ->
        lists:flatmap(MemoryKey, OtherProcesses())
end,

SpawnedWith = fun(Pid) ->
    case process_info(Pid, initial_call) of
        {_, Function} -> Function;
        undefined -> exited
    end
end,

%% Before OTP 26.2, the function that proc_lib has recorded could only be read by copying the whole
%% dictionary. There, the outermost function of the application on the stack is used instead, and
%% our own queries are recognized by their group leader.
GuessInitialCall = fun(Pid) ->
    Client = node(group_leader()),
    case process_info(Pid, [initial_call, group_leader, current_stacktrace]) of
        [{_, {Starter, _, _} = Spawned}, {_, Leader}, {_, Stack}]
                when Starter =:= proc_lib; Starter =:= erpc ->
            case lists:reverse(OwnFrames(Stack)) of
                [{M, F, A, _} | _] -> {M, F, A};
                [] when Starter =:= erpc, node(Leader) =:= Client -> {gonode, query, 0};
                [] -> Spawned
            end;
        _ ->
            SpawnedWith(Pid)
    end
end,

InitialCall = fun(Pid) ->
    try process_info(Pid, {dictionary, '$initial_call'}) of
        {_, {_, _, _} = Recorded} -> Recorded;
        _ -> SpawnedWith(Pid)
    catch
        error:badarg -> GuessInitialCall(Pid)
    end
end,

Format = fun(Template, Terms) -> unicode:characters_to_binary(io_lib:format(Template, Terms)) end,

FormatFunction = fun
    ({M, F, A}) -> Format("~tp:~tp/~b", [M, F, A]);
    (_) -> <<>>
end,

FormatName = fun
    ([]) -> <<>>;
    (Registered) -> Format("~tp", [Registered])
end,

DescribeProcess = fun(Pid, Initial) ->
    Items = [registered_name, current_function, memory, binary, message_queue_len],
    case process_info(Pid, Items) of
        [{_, Registered}, {_, Current}, {_, Memory}, {_, Binaries}, {_, Messages}] ->
            [#{pid => Format("~p", [Pid]),
               name => FormatName(Registered),
               initial => FormatFunction(Initial),
               current => FormatFunction(Current),
               reductions => WorkDone(Pid),
               memory => Memory,
               binary => ShareOfBinaries(Binaries),
               messages => Messages}];
        undefined ->
            []
    end
end,

Row = fun({_, Pid}) ->
    case InitialCall(Pid) of
        {gonode, query, 0} -> [];
        Initial -> DescribeProcess(Pid, Initial)
    end
end,

Main = fun() ->
    Rows = lists:flatmap(Row, Largest(SortKeys(Order), Wanted)),
    {{input, In}, {output, Out}} = statistics(io),
    {Uptime, _} = statistics(wall_clock),
    #{release => list_to_binary(erlang:system_info(otp_release)),
      uptime => Uptime / 1000,
      processes => erlang:system_info(process_count),
      limit => erlang:system_info(process_limit),
      ports => erlang:system_info(port_count),
      run_queue => statistics(run_queue),
      memory => try maps:from_list(erlang:memory()) catch error:notsup -> #{} end,
      in => In,
      out => Out,
      busiest => lists:sublist(Rows, Lines)}
end,
Main().
