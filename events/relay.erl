%% The relay runs on a node with subscribers, and distributes each batch of events from the Go node
%% exactly once; see relay.go. It never connects to the Go node: that is left to discovery.
%%
%% It exits with the server, when it is told to stop, or when it is disconnected and either has no
%% subscribers or has lost patience.
%%
%% Input:   Server - the pid of the event server on the Go node
%% Input:   Feed - the id by which the server knows this relay's subscribers
%% Input:   Patience - how long to wait for a lost connection, in milliseconds
%% Result:  ok, when the relay exits.
%% Cost:    One process with two private ETS tables, a monitor for each subscriber, and one local
%%          message for each event and subscriber.

GoNode = node(Server),

%% Identifies this run of the node, even if every run has the same creation. The application
%% controller's table lasts as long as the VM, and its reference depends on when the VM started.
Run = ets:whereis(ac_tab),

%% {Pid, Group, Monitor} for each subscriber. The members of a group receive the same messages.
Subscribers = ets:new(gonode_subscribers, [private]),

%% {Pid} for each subscriber that has exited, until a batch confirms that the server knows.
Exited = ets:new(gonode_exited, [private]),

Tell = fun(Tag, Body) -> erlang:send(Server, {Tag, self(), Body}, [noconnect]) end,

Detach = fun(Pid) ->
    ets:delete(Exited, Pid),
    case ets:take(Subscribers, Pid) of
        [{_, _, Monitor}] -> demonitor(Monitor);
        [] -> ok
    end
end,

%% This code is interpreted, so the loop over a group is left to compiled functions.
Publish = fun({Group, Messages}) ->
    Pids = ets:select(Subscribers, [{{'$1', Group, '_'}, [], ['$1']}]),
    [lists:zipwith(fun erlang:send/2, Pids, lists:duplicate(length(Pids), Message))
     || Message <- Messages]
end,

%% Sends a subscriber the messages that it has missed, and adds it to its group.
Attach = fun({Pid, Missed, Group}) ->
    [Pid ! Message || Message <- Missed],
    ets:insert(Subscribers, {Pid, Group, monitor(process, Pid)})
end,

%% Delivers a batch unless it is a duplicate, and returns the id of the last delivered batch.
Deliver = fun
    ({deliver, Id, Detached, Published, CatchUps}, LastId) when Id > LastId ->
        lists:foreach(Detach, Detached),
        lists:foreach(Publish, Published),
        lists:foreach(Attach, CatchUps),
        Tell(delivered, Id),
        Id;
    ({deliver, Id, _, _, _}, LastId) ->
        Tell(delivered, Id),
        LastId
end,

ReportExit = fun(Pid) ->
    case ets:take(Subscribers, Pid) of
        [] ->
            ok;
        [_] ->
            ets:insert(Exited, {Pid}),
            Tell(exited, [Pid])
    end
end,

%% Returns the state of the connection: {up, Monitor} or {down, Timer}. Monitoring the server also
%% tells whether the Go node has restarted.
CheckConnection = fun() ->
    case lists:member(GoNode, nodes(connected)) of
        true ->
            Monitor = monitor(process, Server),
            Tell(ready, {Feed, Run}),
            Tell(exited, lists:append(ets:match(Exited, {'$1'}))),
            {up, Monitor};
        false ->
            {down, erlang:start_timer(Patience, self(), patience)}
    end
end,

%% Handles one message, and returns the next {LastId, Connection}, or stop.
HandleMessage = fun(LastId, {State, Ref} = Connection) ->
    receive
        {deliver, _, _, _, _} = Batch ->
            {Deliver(Batch, LastId), Connection};
        {'DOWN', Ref, _, _, noconnection} ->
            {LastId, CheckConnection()};
        {'DOWN', Ref, _, _, _} ->
            stop;
        {'DOWN', _, _, Subscriber, _} ->
            ReportExit(Subscriber),
            {LastId, Connection};
        {nodeup, GoNode, _} when State =:= down ->
            erlang:cancel_timer(Ref),
            {LastId, CheckConnection()};
        {timeout, Ref, patience} ->
            stop;
        stop ->
            stop;
        _ ->
            {LastId, Connection}
    end
end,

Loop = fun
    Loop({LastId, {up, _} = Connection}) ->
        Loop(HandleMessage(LastId, Connection));
    Loop({LastId, {down, _} = Connection}) ->
        case ets:info(Subscribers, size) of
            0 -> ok;
            _ -> Loop(HandleMessage(LastId, Connection))
        end;
    Loop(stop) ->
        ok
end,

net_kernel:monitor_nodes(true, [{node_type, all}]),
Loop({0, CheckConnection()}).
