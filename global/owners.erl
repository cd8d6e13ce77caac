%% Looks up global names on this node, without taking a lock.
%%
%% Input:   Names - the names
%% Uses:    kernel.erl - ConnectAll
%% Result:  The pid or undefined for each name, and the connected nodes that share their names with
%%          this one. With -connect_all false, none does. With global groups, only its own group does.
%% Cost:    One request each to global_name_server and global_group, and a table lookup for each name.

%% After a quick reconnect, the server may not have dropped the names of the old connection yet.
%% Its response shows that it has handled all earlier messages.
_ = sys:statistics(global_name_server, get, infinity),
Owners = [global:whereis_name(Name) || Name <- Names],
Group = global_group:own_nodes(),
#{owners => Owners, nodes => [Node || ConnectAll, Node <- nodes(), lists:member(Node, Group)]}.
