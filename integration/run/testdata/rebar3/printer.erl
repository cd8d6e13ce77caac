%% A child that prints the events of gonode_events.
-module(printer).
-export([start_link/0]).

-spec start_link() -> {ok, pid()}.
start_link() ->
    Pid = spawn_link(fun loop/0),
    ok = gonode_events:subscribe(Pid),
    {ok, Pid}.

loop() ->
    receive
        {Kind, Node} -> io:format("event: ~s ~s~n", [Kind, Node])
    end,
    loop().
