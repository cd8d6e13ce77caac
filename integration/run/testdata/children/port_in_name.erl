%% An epmd module for nodes with names like web-4370@host. The host alias.invalid is this machine.
-module(port_in_name).
-export([start_link/0, register_node/3, listen_port_please/2, port_please/2, address_please/3]).

start_link() -> ignore.

register_node(_Name, _Port, _Driver) -> {ok, 7}.

listen_port_please(Name, _Host) -> {ok, port(Name)}.

port_please(Name, _IP) -> {port, port(Name), 6}.

address_please(Name, "alias.invalid", inet) -> {ok, {127, 0, 0, 1}, port(Name), 6};
address_please(_Name, Host, Family) -> inet:getaddr(Host, Family).

port(Name) ->
    [_, Port] = string:split(lists:concat([Name]), "-"),
    list_to_integer(Port).
