%% The longest queues of RabbitMQ with at least so many messages, from the tables with its statistics. Streams are left out: they keep their messages, and
%% have readers.
Queues = fun(Least, Count) ->
                 Match = [{{'$1', '$2', '$3', '$4', '_'}, [{'>=', '$4', Least}], [{{'$4', '$1', '$2', '$3'}}]}],
                 Longest = lists:sublist(lists:reverse(lists:sort(ets:select(queue_coarse_metrics, Match))), 100),
                 lists:sublist([#{name => Queue, host => Host, ready => Ready, unacknowledged => Unacknowledged,
                                  consumers => proplists:get_value(consumers, Facts, 0)}
                                || {_, {resource, Host, queue, Queue} = Id, Ready, Unacknowledged} <- Longest,
                                   {_, Facts, _} <- ets:lookup(queue_metrics, Id), not lists:keymember(readers, 1, Facts)], Count)
         end,
