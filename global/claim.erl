%% Registers global names for processes of a Go node, unless other processes have them.
%%
%% None of global's own functions will do. register_name refuses a second name for a process,
%% re_register_name takes a name from its owner, and register_name_external links the process to
%% global_name_server, again whenever this node rejoins the cluster. So this program does what they
%% all do: it passes a fun to the registrar, which calls it while it holds the cluster's lock.
%%
%% Input:   Claims - {Name, Pid, Previous} for each name. Previous is undefined, or a process that
%%                   has exited, but that this node may still list.
%% Result:  Whether each name was granted, and the nodes of the cluster.
%% Cost:    Holds global's lock once, for one request to each node for each name.

Claim = fun({Name, Pid, Previous}, Nodes) ->
    case lists:member(global:whereis_name(Name), [undefined, Pid, Previous]) of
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
        {ok, #{granted => [Claim(Each, Nodes) || Each <- Claims], nodes => Nodes}}
    catch
        Class:Reason -> {Class, Reason}
    end
end,

{ok, Result} = gen_server:call(global_name_server, {registrar, ClaimAll}, infinity),
Result.
