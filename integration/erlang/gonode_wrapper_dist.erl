%% A distribution module that only wraps the one for IPv6, and whose name doesn't tell.
-module(gonode_wrapper_dist).
-export([listen/1, listen/2, accept/1, accept_connection/5, setup/5, close/1, select/1]).

-spec listen(atom()) -> term().
listen(Name) -> inet6_tcp_dist:listen(Name).

-spec listen(atom(), string()) -> term().
listen(Name, Host) -> inet6_tcp_dist:listen(Name, Host).

-spec accept(term()) -> pid().
accept(Listener) -> inet6_tcp_dist:accept(Listener).

-spec accept_connection(pid(), term(), node(), [node()], integer()) -> pid().
accept_connection(Acceptor, Socket, Self, Allowed, SetupTime) ->
    inet6_tcp_dist:accept_connection(Acceptor, Socket, Self, Allowed, SetupTime).

-spec setup(node(), atom(), node(), longnames | shortnames, integer()) -> pid().
setup(Node, Type, Self, Names, SetupTime) -> inet6_tcp_dist:setup(Node, Type, Self, Names, SetupTime).

-spec close(term()) -> ok.
close(Listener) -> inet6_tcp_dist:close(Listener).

-spec select(node()) -> boolean().
select(Node) -> inet6_tcp_dist:select(Node).
