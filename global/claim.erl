%% Registers global names for processes of a Go node, unless other processes have them.
%%
%% None of global's own functions will do. register_name refuses a second name for a process,
%% re_register_name takes a name from its owner, and register_name_external links the process to
%% global_name_server, again whenever this node rejoins the cluster. So this program does what they
%% all do: it passes a fun to the registrar, which calls it while it holds the cluster's lock.
%%
%% A split releases the lock on the nodes that it cuts off. Such a node either misses a request, or
%% deletes the name instead of registering it. So this program sends a request only to the nodes
%% that lack the name, and then checks which nodes have it.
%%
%% Input:   Claims - {Name, Pid, Previous} for each name. Previous is undefined, or a process that
%%                   has exited, but that this node may still list.
%% Result:  Whether each name was granted, and the nodes that now list the same owners as this one.
%% Cost:    Holds global's lock once, for two calls to each node, and one request for each name that
%%          it lacks.

Names = [Name || {Name, _, _} <- Claims],

%% Returns a map from each name to its owner, for each node that responds. Reconnecting to a node
%% could take seconds, so disconnected nodes are left out.
ReadTables = fun(Nodes) ->
    Up = [Node || Node <- [node() | nodes()], lists:member(Node, Nodes)],
    Replies = erpc:multicall(Up, lists, map, [fun global:whereis_name/1, Names]),
    [{Node, maps:from_list(lists:zip(Names, Owners))} || {Node, {ok, Owners}} <- lists:zip(Up, Replies)]
end,

Claim = fun({Name, Pid, Previous}, Tables) ->
    case lists:member(global:whereis_name(Name), [undefined, Pid, Previous]) of
        true ->
            Request = {register, Name, Pid, fun global:random_exit_name/3},
            Lacking = [Node || {Node, Table} <- Tables, maps:get(Name, Table) =/= Pid],
            _ = gen_server:multi_call(Lacking, global_name_server, Request),
            true;
        false ->
            false
    end
end,

%% An exception in the registrar would halt this node.
ClaimAll = fun(Nodes) ->
    try
        Before = ReadTables(Nodes),
        Granted = [Claim(Each, Before) || Each <- Claims],
        After = ReadTables(Nodes),
        {_, Own} = lists:keyfind(node(), 1, After),
        {ok, #{granted => Granted, nodes => [Node || {Node, Table} <- After, Table =:= Own]}}
    catch
        Class:Reason -> {Class, Reason}
    end
end,

{ok, Result} = gen_server:call(global_name_server, {registrar, ClaimAll}, infinity),
Result.
