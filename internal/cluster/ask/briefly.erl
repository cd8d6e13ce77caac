%% Opens a hidden connection to another node and closes it again. The handshake ends that node's
%% stale connection to an earlier node with this one's name, which half a handshake wouldn't do.
%%
%% Input:   Target - that node
%% Input:   Limit - how long to wait for the connection to close, in milliseconds
%% Uses:    hidden.erl - ConnectBriefly
%% Result:  Whether the two nodes could connect.
%% Cost:    One short-lived connection.

ConnectBriefly(Target, Limit).
