%% Connects this node to other nodes.
%%
%% Input:   To - the nodes
%% Uses:    each.erl - CallForEach
%% Result:  A form.Answer.
%% Cost:    One connection for each node. With dist_auto_connect set to never, it also holds a lock
%%          of global until half a second after the last attempt.

%% connect_node/1 also returns true for a hidden connection, such as a probe by another Go node.
%% Probes close quickly, so retry.
Connect = fun Connect(Nodes, Retries) ->
    Results = CallForEach(fun net_kernel:connect_node/1, Nodes),
    case [Node || {Node, true} <- Results, not lists:member(Node, nodes())] of
        [_ | _] = Hidden when Retries > 0 ->
            timer:sleep(20),
            Connect(Hidden, Retries - 1) ++ Results;
        _ ->
            Results
    end
end,

%% With dist_auto_connect set to never, global can't complete the mesh itself, and it disconnects
%% nodes if it starts to synchronize before all of them are connected. Holding this lock delays the
%% synchronization. Concurrent requests share the lock.
Lock = {global, gonode},
IsLocked = case application:get_env(kernel, dist_auto_connect) of
    {ok, never} -> global:set_lock(Lock, [node()], 3);
    _ -> false
end,

Attempted = [Node || {Node, _} <- Connect(To, 10)],

case IsLocked of
    true ->
        %% Other nodes may have started later.
        timer:sleep(500),
        global:del_lock(Lock, [node()]);
    false ->
        ok
end,

Connected = [Node || Node <- To, lists:member(Node, nodes())],
#{reached => Connected, failed => Attempted -- Connected, reason => <<>>}.
