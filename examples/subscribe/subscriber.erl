%% erlc events/erlang/gonode/src/*.erl examples/subscribe/subscriber.erl
%% erl -name shop@127.0.0.1
%% 1> subscriber:start('subscribe@127.0.0.1').
%%
%% Prints the visible nodes that a Go node reports. It can start before the Go node, or before its
%% own node has a name, and keeps working when the Go node restarts. An application would start
%% gonode_events under its supervisor, as docs/events.md shows.
-module(subscriber).
-export([start/1]).

-spec start(node()) -> pid().
start(GoNode) ->
    spawn(fun() -> init(GoNode) end).

%% The instance of gonode_events stops with this process. Its name lets several subscribers run.
init(GoNode) ->
    Name = list_to_atom(lists:concat([subscriber_events_, erlang:unique_integer([positive])])),
    {ok, _} = gonode_events:start_link(#{nodes => [GoNode], name => Name}),
    ok = gonode_events:subscribe(Name),
    loop().

loop() ->
    receive
        {nodeup, Node} -> io:format("up ~s~n", [Node]);
        {nodedown, Node} -> io:format("down ~s~n", [Node])
    end,
    loop().
