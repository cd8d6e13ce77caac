%% Returns the connected Go nodes that have marked themselves as members.
%%
%% Uses:    members.erl - GoMembers
%% Result:  A list of nodes.
%% Cost:    One lookup for each hidden peer.

GoMembers().
