%% Closes the hidden connections that this program has opened. global ignores hidden connections.
%%
%% Defines: Leave
%% Cost:    A few calls to net_kernel, and a wait of up to a second for each connection.

%% Leave compares connections rather than node names, because an earlier connection may be another
%% Go node's probe, which can close before ours opens.
EarlierConnections = erlang:system_info(dist_ctrl),

%% Returns the process that owns an established hidden connection in a list, or else [].
HiddenOwner = fun(Node) ->
    case lists:member(Node, nodes(hidden)) andalso net_kernel:node_info(Node) of
        {ok, Info} ->
            case maps:from_list(Info) of
                #{type := hidden, state := up, owner := Owner} -> [Owner];
                _ -> []
            end;
        _ ->
            []
    end
end,

%% Sends the same message as net_kernel does, because erlang:disconnect_node/1 could close a newer
%% connection that has replaced ours.
Disconnect = fun(Owner) ->
    Monitor = monitor(process, Owner),
    Owner ! {whereis(net_kernel), disconnect},
    Monitor
end,

AwaitExit = fun(Monitor) ->
    receive
        {'DOWN', Monitor, _, _, _} -> ok
    after 1000 ->
        ok
    end
end,

Leave = fun(Nodes) ->
    New = erlang:system_info(dist_ctrl) -- EarlierConnections,
    Owners = lists:flatmap(HiddenOwner, [Node || Node <- Nodes, lists:keymember(Node, 1, New)]),
    lists:foreach(AwaitExit, lists:map(Disconnect, Owners)),
    %% This is a synchronous call, so net_kernel has removed the connections when it returns.
    net_kernel:get_net_ticktime()
end,
