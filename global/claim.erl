%% Registers global names for processes of a Go node, unless other processes have them.
%%
%% None of global's own functions will do. register_name refuses a second name for a process,
%% re_register_name takes a name from its owner, and register_name_external links the process to
%% global_name_server, again whenever this node rejoins the cluster. So this program does what they
%% all do: it passes a fun to the registrar, which calls it while it holds the cluster's lock.
%%
%% Input:   Claims - {Name, Pid} for each name
%% Result:  Whether each name was granted, and the nodes of the cluster.
%% Cost:    Holds global's lock once, for one request to each node for each name.

%% Another node may know a name that this one has dropped. The Go node keeps track of its own
%% processes, and a node that it hasn't reached yet may still list one from its previous run.
TakenElsewhere = fun(Nodes) ->
    Names = [Name || {Name, _} <- Claims],
    Tables = erpc:multicall(Nodes, lists, map, [fun global:whereis_name/1, Names]),
    maps:from_list([{Name, Owner} || {ok, Owners} <- Tables,
                                     {{Name, Pid}, Owner} <- lists:zip(Claims, Owners),
                                     is_pid(Owner), node(Owner) =/= node(Pid)])
end,

Claim = fun({Name, Pid}, Nodes, Taken) ->
    IsFreeHere = lists:member(global:whereis_name(Name), [undefined, Pid]),
    case IsFreeHere andalso not maps:is_key(Name, Taken) of
        true ->
            Request = {register, Name, Pid, fun global:random_exit_name/3},
            _ = gen_server:multi_call(Nodes, global_name_server, Request),
            true;
        false ->
            false
    end
end,

%% An exception in the registrar would halt this node.
ClaimAll = fun(Nodes) ->
    try
        Taken = TakenElsewhere(Nodes -- [node()]),
        {ok, #{granted => [Claim(Each, Nodes, Taken) || Each <- Claims], nodes => Nodes}}
    catch
        Class:Reason -> {Class, Reason}
    end
end,

{ok, Result} = gen_server:call(global_name_server, {registrar, ClaimAll}, infinity),
Result.
