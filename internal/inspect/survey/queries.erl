%% Runs the queries of scan.erl. Each query returns some fields of the result, and has its own
%% process, so that a failure or a hang can't affect the others.
%%
%% Uses:    reasons.erl - Shape
%% Uses:    budget.erl - LimitHeap
%% Uses:    await.erl - Await
%% Defines: RunQueries
%% Cost:    One process for each query, which is killed at the timeout or the memory limit.

AwaitDown = fun(Monitor, Timeout) ->
    Await(Timeout, fun(Expired) ->
        receive
            {'DOWN', Monitor, _, _, _} = Down -> Down;
            Expired -> Expired
        end
    end)
end,

%% Queries run one after the other unless one is slow, so that they don't show up as load.
StartQuery = fun({Query, Function}) ->
    {Pid, Monitor} = spawn_monitor(fun() ->
        put('$initial_call', {gonode, query, 0}),
        LimitHeap(),
        exit(try {ok, Function()} catch _:Reason -> {error, Reason} end)
    end),
    case AwaitDown(Monitor, 200) of
        {ok, Down} -> self() ! Down;
        timeout -> slow
    end,
    {Query, Pid, Monitor}
end,

AwaitQuery = fun({Query, Pid, Monitor}, Deadline) ->
    case AwaitDown(Monitor, max(0, Deadline - erlang:monotonic_time(millisecond))) of
        {ok, {'DOWN', _, _, _, {ok, Fields}}} ->
            Fields;
        {ok, {'DOWN', _, _, _, killed}} ->
            {Query, <<"the query needs too much of the node's memory">>};
        {ok, {'DOWN', _, _, _, Reason}} ->
            {Query, iolist_to_binary(["the query ended with ", Shape(Reason, 0)])};
        timeout ->
            exit(Pid, kill),
            {Query, <<"the query timed out">>}
    end
end,

%% Returns the map of each query, or {Query, Reason} if it has failed.
RunQueries = fun(Queries, Timeout) ->
    Deadline = erlang:monotonic_time(millisecond) + Timeout,
    [AwaitQuery(Started, Deadline) || Started <- lists:map(StartQuery, Queries)]
end,
