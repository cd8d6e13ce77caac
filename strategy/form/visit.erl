%% Closes a hidden connection that this program has opened. global ignores hidden connections.
%%
%% The application may have begun to use the connection. It has to close nevertheless, because it
%% can't become visible, and would keep the two nodes from joining.
%%
%% Uses:    await.erl - Await
%% Defines: Leave
%% Cost:    A few calls to net_kernel, and a wait of up to a second for the connection to close.

%% Leave compares connections rather than node names, because an earlier connection may be another
%% Go node's probe, which can close before ours opens.
EarlierConnections = erlang:system_info(dist_ctrl),

ConnectionInfo = fun(Node) ->
    case lists:member(Node, nodes(hidden)) andalso net_kernel:node_info(Node) of
        {ok, Info} -> maps:from_list(Info);
        _ -> #{}
    end
end,

%% Sends the same message as net_kernel does, because erlang:disconnect_node/1 could close a newer
%% connection that has replaced ours.
Disconnect = fun(Owner) ->
    Monitor = monitor(process, Owner),
    Owner ! {whereis(net_kernel), disconnect},
    Await(1000, fun(Expired) ->
        receive
            {'DOWN', Monitor, _, _, _} -> ok;
            Expired -> Expired
        end
    end),
    %% This is a synchronous call, so net_kernel has removed the connection when it returns.
    net_kernel:get_net_ticktime()
end,

Leave = fun(Node) ->
    New = erlang:system_info(dist_ctrl) -- EarlierConnections,
    case lists:keymember(Node, 1, New) andalso ConnectionInfo(Node) of
        #{type := hidden, state := up, owner := Owner} -> Disconnect(Owner);
        _ -> ok
    end
end,
