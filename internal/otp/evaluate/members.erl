%% Lists the members of the cluster that this node is connected to: its visible peers, and the Go
%% nodes that are hidden only from Erlang. Package mark describes how those mark themselves.
%%
%% Defines: Members, GoMembers
%% Cost:    One lookup for each hidden peer. It creates no atoms.

GoMembers = fun() ->
    IsMarked = fun(Node) ->
        try list_to_existing_atom("gonode_member:" ++ atom_to_list(Node)) of
            Name -> is_pid(whereis(Name))
        catch
            error:_ -> false
        end
    end,
    lists:filter(IsMarked, nodes(hidden))
end,

Members = fun() -> nodes() ++ GoMembers() end,
