%% Looks up global names on this node, without taking a lock.
%%
%% Input:   Names - the names
%% Uses:    kernel.erl - ConnectAll
%% Result:  The pid or undefined for each name, and the connected nodes that share their names with
%%          this one. With -connect_all false, none does.
%% Cost:    One request to global_name_server, and a table lookup for each name.

%% After a quick reconnect, the server may not have dropped the names of the old connection yet.
%% Its response shows that it has handled all earlier messages.
_ = sys:statistics(global_name_server, get, infinity),
#{owners => [global:whereis_name(Name) || Name <- Names], nodes => [Node || ConnectAll, Node <- nodes()]}.
