%% Reports this node's connections and settings. It returns immediately if nodes() has changed since
%% the last response. Otherwise, it waits until a node connects or disconnects, or the Go node goes
%% down. Hidden connections, such as probes, don't count.
%%
%% Input:   Self - the Go node
%% Input:   Version - the version in the last response, or 0
%% Input:   Limit - the longest wait, in milliseconds
%% Uses:    kernel.erl - ConnectAll, Strict, TickTime
%% Uses:    await.erl - Await
%% Result:  A form.View.
%% Cost:    One waiting process.

VersionOf = fun(Nodes) -> erlang:phash2(lists:sort(Nodes), 1 bsl 32) + 1 end,

ReceiveEvent = fun(Expired) ->
    receive
        {_, _} = Event -> Event;
        Expired -> Expired
    end
end,

%% Returns the nodeup or nodedown message that has ended the wait in a list, or else [].
AwaitChange = fun() ->
    case VersionOf(nodes()) =:= Version andalso Await(Limit, ReceiveEvent) of
        {ok, Event} -> [Event];
        _ -> []
    end
end,

net_kernel:monitor_nodes(true),

%% monitor_node/2 would dial a disconnected node.
FirstEvents = case lists:member(Self, nodes(connected)) of
    true ->
        erlang:monitor_node(Self, true),
        AwaitChange();
    false ->
        []
end,

%% In a large cluster, more changes are likely to follow, so wait briefly to batch them.
case Version of
    0 -> ok;
    _ -> timer:sleep(3 * length(nodes()))
end,

View = fun() ->
    {messages, LaterEvents} = process_info(self(), messages),
    Nodes = lists:sort(nodes()),
    Joined = lists:usort([Node || {nodeup, Node} <- FirstEvents ++ LaterEvents]),
    {Status, _} = init:get_status(),
    TickSeconds = case TickTime() of
        ignored -> 60;
        Seconds -> Seconds
    end,
    #{nodes => Nodes,
      transient => Joined -- Nodes,
      version => VersionOf(Nodes),
      id => erlang:time_offset(),
      stopping => Status =:= stopping,
      connect_all => ConnectAll,
      strict => Strict,
      tick_time => TickSeconds * 1000,
      release => list_to_integer(erlang:system_info(otp_release)),
      cookie => erlang:phash2(erlang:get_cookie())}
end,
View().
