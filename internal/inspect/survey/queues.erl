%% Finds the longest RabbitMQ queues.
%%
%% Uses:    tools.erl - Largest
%% Defines: LongestQueues
%% Cost:    A call reads a table with a row for each queue. If RabbitMQ collects no statistics, it
%%          also lists the classic queues, and queries up to 50 of them.

%% Both sources return rows of the form {Total, Id, Ready, Unacknowledged, Consumers}.

%% Streams are skipped, because they retain their messages. They are recognized by their readers.
AddConsumers = fun({Total, Id, Ready, Unacknowledged}) ->
    [{Total, Id, Ready, Unacknowledged, proplists:get_value(consumers, Facts, 0)}
     || {_, Facts, _} <- ets:lookup(queue_metrics, Id), not lists:keymember(readers, 1, Facts)]
end,

%% Returns the 100 largest rows of a call of ets:select/3.
LargestSelected = fun
    LargestSelected('$end_of_table', Found) ->
        Found;
    LargestSelected({Rows, Continuation}, Found) ->
        LargestSelected(ets:select(Continuation), Largest(Rows ++ Found, 100))
end,

FromStatistics = fun(Least) ->
    case ets:info(queue_coarse_metrics, size) of
        undefined ->
            [];
        _ ->
            %% The table has the columns Id, Ready, Unacknowledged, Total and Reductions.
            Row = {'$1', '$2', '$3', '$4', '_'},
            Spec = [{Row, [{'>=', '$4', Least}], [{{'$4', '$1', '$2', '$3'}}]}],
            ets:safe_fixtable(queue_coarse_metrics, true),
            Longest = LargestSelected(ets:select(queue_coarse_metrics, Spec, 1000), []),
            ets:safe_fixtable(queue_coarse_metrics, false),
            lists:flatmap(AddConsumers, Longest)
    end
end,

QueueReductions = fun(Queue) ->
    case amqqueue:get_pid(Queue) of
        Pid when node(Pid) =:= node() -> process_info(Pid, reductions);
        _ -> undefined
    end
end,

QueryQueue = fun(Queue, Least) ->
    case rabbit_amqqueue:info(Queue, [messages_ready, messages_unacknowledged, consumers]) of
        [{_, Ready}, {_, Unacknowledged}, {_, Consumers}]
                when is_integer(Ready), Ready + Unacknowledged >= Least ->
            [{Ready + Unacknowledged, amqqueue:get_name(Queue), Ready, Unacknowledged, Consumers}];
        _ ->
            []
    end
end,

%% Querying a queue wakes it up, so only the queues with the most reductions are queried.
FromProcesses = fun(Least) ->
    Queues = rabbit_amqqueue:list_by_type(rabbit_classic_queue),
    Infos = lists:zip(lists:map(QueueReductions, Queues), Queues),
    Busiest = Largest([{Reductions, Queue} || {{_, Reductions}, Queue} <- Infos], 50),
    lists:append([QueryQueue(Queue, Least) || {_, Queue} <- Busiest])
end,

%% Returns the Count longest queues that have at least Least messages. Without the management or
%% Prometheus plugin, classic queues record no statistics.
LongestQueues = fun(Least, Count) ->
    Classic = case application:get_env(rabbit, collect_statistics) of
        {ok, none} -> FromProcesses(Least);
        _ -> []
    end,
    Rows = Largest(lists:ukeysort(2, Classic ++ FromStatistics(Least)), Count),
    [#{name => Queue,
       host => Host,
       ready => Ready,
       unacknowledged => Unacknowledged,
       consumers => Consumers}
     || {_, {resource, Host, queue, Queue}, Ready, Unacknowledged, Consumers} <- Rows]
end,
