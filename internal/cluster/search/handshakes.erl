%% Finds out whether other nodes accept this one. Only a whole handshake compares the cookies and
%% the certificates, and a hidden connection leaves global alone.
%%
%% Input:   Strangers - the nodes
%% Input:   Limit - how long to wait for a connection to close, in milliseconds
%% Uses:    batches.erl - FlatMap
%% Uses:    hidden.erl - ConnectBriefly
%% Result:  A map from each node that has responded to whether it has accepted.
%% Cost:    One short-lived connection for each node, or else an error in that node's log.

%% A timeout isn't a rejection. A dial that joins a pending attempt can fail at once with its timeout.
Try = fun(Node) ->
    IsPending = net_kernel:node_info(Node, state) =:= {ok, pending},
    Deadline = erlang:monotonic_time(millisecond) + net_kernel:connecttime() div 2,
    case not IsPending andalso ConnectBriefly(Node, Limit) of
        true -> [{Node, true}];
        false when IsPending -> [];
        false -> [{Node, false} || erlang:monotonic_time(millisecond) < Deadline]
    end
end,

maps:from_list(FlatMap(Try, Strangers)).
