%% Finds out whether other nodes accept this one. Only a whole handshake compares the cookies and
%% the certificates, and a hidden connection leaves global alone.
%%
%% Input:   Strangers - the nodes
%% Input:   Limit - the time for each step other than the handshake, in milliseconds
%% Uses:    batches.erl - FlatMap
%% Uses:    hidden.erl - ConnectBriefly
%% Uses:    reach.erl - Within, Find
%% Result:  An await.Findings that tells which nodes have accepted.
%% Cost:    One short-lived connection for each node, or else an error in that node's log.
%%          With TLS, also up to two port checks.

%% A running node closes a connection whose other side has finished. A paused one doesn't.
IsAwake = fun(Node) ->
    Check = fun() ->
        {found, _Host, Family, Address, Port} = Find(Node, [Limit]),
        {ok, Socket} = gen_tcp:connect(Address, Port, [Family, {active, false}]),
        gen_tcp:shutdown(Socket, write),
        gen_tcp:recv(Socket, 0)
    end,
    Within(Limit, Check) =:= {error, closed}
end,

%% A timeout isn't a rejection, unless the node is awake throughout: one without TLS takes the start
%% of a TLS handshake for a long packet, and waits for the rest.
Try = fun(Node) ->
    MayLackTLS = whereis(ssl_dist_sup) =/= undefined andalso IsAwake(Node),
    Deadline = erlang:monotonic_time(millisecond) + net_kernel:connecttime() div 2,
    case ConnectBriefly(Node, Limit) of
        true ->
            [{Node, true}];
        false ->
            HasTimedOut = erlang:monotonic_time(millisecond) > Deadline,
            [{Node, false} || not HasTimedOut orelse MayLackTLS andalso IsAwake(Node)]
    end
end,

%% A dial that joins a pending attempt can fail at once with that attempt's timeout.
IsIdle = fun(Node) -> net_kernel:node_info(Node, state) =/= {ok, pending} end,

#{accepts => maps:from_list(FlatMap(Try, lists:filter(IsIdle, Strangers)))}.
