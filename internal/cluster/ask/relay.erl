%% Calls a function on a peer of this node, over their existing connection.
%%
%% Input:   Peer - the node
%% Input:   Call - {Module, Function, Arguments}
%% Input:   Limit - the timeout for each remote call, in milliseconds
%% Result:  The function's result.
%% Cost:    Two remote calls.

{Module, Function, Arguments} = Call,

%% A call would otherwise connect to a peer that has left.
true = lists:member(Peer, nodes()),

%% The arguments are large. If the peer is dead, they would fill its send queue over time, which
%% suspends every process that sends to it. So a small call comes first.
Peer = erpc:call(Peer, erlang, node, [], Limit),
erpc:call(Peer, Module, Function, Arguments, Limit).
