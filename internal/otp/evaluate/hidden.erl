%% Opens a hidden connection to another node and closes it again.
%%
%% The application may have begun to use the connection. It has to close nevertheless, because it
%% can't become visible, and would keep the two nodes from joining. For the same reason, the calling
%% process must not be killed.
%%
%% Uses:    await.erl - Await
%% Defines: ConnectBriefly
%% Cost:    One short-lived connection.

%% Sends the same message as net_kernel does, because erlang:disconnect_node/1 could close a newer
%% connection that has replaced ours.
Disconnect = fun(Owner, Timeout) ->
    Monitor = monitor(process, Owner),
    Owner ! {whereis(net_kernel), disconnect},
    Await(Timeout, fun(Expired) ->
        receive
            {'DOWN', Monitor, _, _, _} -> ok;
            Expired -> Expired
        end
    end),
    %% This is a synchronous call, so net_kernel has removed the connection when it returns.
    net_kernel:get_net_ticktime()
end,

%% Returns whether the nodes have been connected. Timeout limits the wait for the connection to close.
ConnectBriefly = fun(Target, Timeout) ->
    %% Connections are compared rather than node names, because an earlier connection may be one for
    %% another Go node, which can close before ours opens.
    Earlier = erlang:system_info(dist_ctrl),
    IsConnected = net_kernel:hidden_connect_node(Target) =:= true,
    IsNew = lists:keymember(Target, 1, erlang:system_info(dist_ctrl) -- Earlier),
    Connection = case IsNew andalso net_kernel:node_info(Target) of
        {ok, Info} -> maps:from_list(Info);
        _ -> #{}
    end,
    case Connection of
        #{type := hidden, state := up, owner := Pid} -> Disconnect(Pid, Timeout);
        _ -> ok
    end,
    IsConnected
end,
