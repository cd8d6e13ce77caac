%% erlc examples/subscribe/subscriber.erl && erl -name shop@127.0.0.1 -setcookie secret
%% 1> subscriber:start('subscribe@127.0.0.1').
%%
%% Prints the nodes that a Go node reports. It can start before the Go node, or before its own
%% node has a name, and subscribes again whenever the Go node has restarted or was unreachable.
-module(subscriber).
-export([start/1]).

-spec start(node()) -> pid().
start(Node) ->
    spawn(fun() -> subscribe({cluster_events, Node}) end).

%% The view is cleared here, because events may still arrive after 'DOWN'.
subscribe(Server) ->
    case is_alive() of
        true ->
            %% A cast can't fail. If the server is unreachable, the monitor reports that.
            monitor(process, Server),
            gen_server:cast(Server, {subscribe, self(), [replay]});
        false ->
            erlang:send_after(1000, self(), subscribe)
    end,
    loop(Server, []).

loop(Server, Nodes) ->
    receive
        {nodeup, Node} ->
            lists:member(Node, Nodes) orelse io:format("up ~s~n", [Node]),
            loop(Server, ordsets:add_element(Node, Nodes));
        {nodedown, Node} ->
            lists:member(Node, Nodes) andalso io:format("down ~s~n", [Node]),
            loop(Server, ordsets:del_element(Node, Nodes));
        {'DOWN', _, process, _, _} ->
            Nodes =:= [] orelse io:format("the Go node is gone~n"),
            erlang:send_after(1000, self(), subscribe),
            loop(Server, Nodes);
        subscribe ->
            subscribe(Server)
    end.
