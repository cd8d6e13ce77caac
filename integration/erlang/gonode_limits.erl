%% Holds a node at its limit of processes or ports. OTP 23 to 29.
-module(gonode_limits).
-export([start/0, fill/2]).

%% start(): starts the process that leaks, and a log handler without filters, as an error tracker would add.
-spec start() -> ok.
start() ->
    register(?MODULE, spawn(fun await_order/0)),
    logger:add_handler(tracker, logger_std_h, #{formatter => {logger_formatter, #{template => ["tracked: ", msg, "\n"]}}}).

%% fill(Node, Table): returns when the table of Node is full. Call it on another node, because a node at its process
%% limit can't evaluate the harness's expressions.
-spec fill(node(), processes | ports) -> ok.
fill(Node, Table) ->
    {?MODULE, Node} ! {fill, Table, self()},
    receive full -> ok end.

await_order() ->
    receive
        {fill, Table, From} ->
            leak(Table),
            From ! full,
            hold(Table)
    end.

%% Takes the entries that others release later.
hold(Table) ->
    timer:sleep(5),
    leak(Table),
    hold(Table).

leak(Table) ->
    case is_full(Table) of
        true ->
            ok;
        false ->
            try take(Table) catch error:system_limit -> ok end,
            leak(Table)
    end.

is_full(processes) -> erlang:system_info(process_count) >= erlang:system_info(process_limit);
is_full(ports) -> erlang:system_info(port_count) >= erlang:system_info(port_limit).

take(processes) -> spawn(timer, sleep, [infinity]);
take(ports) -> open_port({spawn_driver, "udp_inet"}, [binary]). % needs no file
