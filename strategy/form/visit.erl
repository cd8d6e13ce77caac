%% Closes a hidden connection that this program has opened. global ignores hidden connections.
%%
%% The application may have begun to use the connection. It has to close nevertheless, because it
%% can't become visible, and would keep the two nodes from joining. But pending calls may finish.
%%
%% Uses:    calls.erl - AwaitCalls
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

%% Over plain TCP, a port controls the connection, and the handshake consists of five packets. With
%% TLS, the number varies, so it shows nothing.
IsUsed = fun({_Node, Controller}, #{in := In, out := Out}) ->
    is_port(Controller) andalso In + Out > 5
end,

%% Sends the same message as net_kernel does, because erlang:disconnect_node/1 could close a newer
%% connection that has replaced ours.
Disconnect = fun(Owner) ->
    Monitor = monitor(process, Owner),
    Owner ! {whereis(net_kernel), disconnect},
    receive
        {'DOWN', Monitor, _, _, _} -> ok
    after 1000 ->
        ok
    end,
    %% This is a synchronous call, so net_kernel has removed the connection when it returns.
    net_kernel:get_net_ticktime()
end,

%% It waits for the calls on another probe's connection too, so that no join starts before that
%% connection closes.
Leave = fun(Node) ->
    case {lists:keyfind(Node, 1, erlang:system_info(dist_ctrl)), ConnectionInfo(Node)} of
        {{_, _} = Connection, #{type := hidden, state := up, owner := Owner} = Info} ->
            IsUsed(Connection, Info) andalso AwaitCalls(Node),
            lists:member(Connection, EarlierConnections) orelse Disconnect(Owner);
        _ ->
            ok
    end
end,
