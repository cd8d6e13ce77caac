%% Connects this node to other nodes.
%%
%% Input:   To - the nodes
%% Input:   Awaited - those among them that this node can't dial, and that are about to dial it,
%%          each as {Peer, Relay}, where Relay is a member that is connected to it
%% Input:   Limit - the timeout for a call to such a member, in milliseconds
%% Uses:    each.erl - NewDeadline, CallForEach
%% Result:  A form.Answer.
%% Cost:    One connection for each node. It also holds a lock of global until shortly after the
%%          last attempt, which delays registrations.

Deadline = NewDeadline(),

%% connect_node/1 also returns true for a hidden connection, such as one that briefly.erl has opened
%% for another Go node. Those close quickly, so retry.
Connect = fun Connect(Nodes, Retries) ->
    Results = CallForEach(fun net_kernel:connect_node/1, Nodes, Deadline),
    case [Node || {Node, true} <- Results, not lists:member(Node, nodes())] of
        [_ | _] = Hidden when Retries > 0 ->
            timer:sleep(20),
            Connect(Hidden, Retries - 1) ++ Results;
        _ ->
            Results
    end
end,

Answer = fun(Attempted) ->
    Connected = [Node || Node <- To, lists:member(Node, nodes())],
    #{reached => Connected, failed => Attempted -- Connected, reason => <<>>}
end,

%% Holding this lock keeps global from synchronizing before all nodes are connected. Otherwise, it
%% could monitor a registered process over such a hidden connection, and forget the name when
%% that closes. With dist_auto_connect set to never, it would also disconnect nodes, because it
%% can't complete the mesh itself. And if this node synchronizes through a near member just as a
%% distant one connects, global in OTP 27 drops the distant member's names for good.
%% Concurrent requests share the lock.
Lock = {global, gonode},

%% The lock is kept a little longer, because other nodes may have started later. Until it is free,
%% the node doesn't know the cluster's names, so the wait is short unless connections are at stake.
LockTime = case application:get_env(kernel, dist_auto_connect) of
    {ok, never} -> 500;
    _ -> 100
end,

HasLeft = fun(Peer, Relay) ->
    lists:member(Relay, nodes())
        andalso not lists:member(Peer, erpc:call(Relay, erlang, nodes, [], Limit))
end,
IsLate = fun({Peer, Relay}) -> not (lists:member(Peer, nodes()) orelse HasLeft(Peer, Relay)) end,

%% The lock is held until each awaited node has connected or left. Otherwise, global would dial one
%% that is late, fail, and make all nodes disconnect it.
AwaitDials = fun AwaitDials() ->
    case lists:any(IsLate, Awaited) andalso erlang:monotonic_time(millisecond) < Deadline of
        true ->
            timer:sleep(20),
            AwaitDials();
        false ->
            ok
    end
end,

Join = fun() ->
    IsLocked = global:set_lock(Lock, [node()], 3),
    Attempts = Connect(To -- [Peer || {Peer, _} <- Awaited], 10),
    AwaitDials(),
    %% The result is taken before the wait, during which a node that has connected may stop.
    Result = Answer([Node || {Node, _} <- Attempts]),
    case IsLocked of
        true ->
            timer:sleep(LockTime),
            global:del_lock(Lock, [node()]);
        false ->
            ok
    end,
    Result
end,

%% A hidden connection that lasts longer belongs to the application, and can't become visible.
%% The request is then repeated again and again, so taking the lock would stop all registrations.
JoinIfPossible = fun JoinIfPossible(Retries) ->
    case {To -- nodes(connected), To -- nodes()} of
        {[_ | _], _} ->
            Join();
        {[], [_ | _]} when Retries > 0 ->
            timer:sleep(20),
            JoinIfPossible(Retries - 1);
        {[], _} ->
            Answer(To)
    end
end,
JoinIfPossible(10).
