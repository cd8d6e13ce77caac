%% Tells the runs of nodes with the same name apart. A node keeps the table ac_tab for as long as it
%% runs, and the numbers in its references depend on when it has started. Its creation could repeat,
%% and its time offset can change.
%%
%% Defines: IdentityOf
%% Cost:    None.

%% Returns a positive number for the result of ets:whereis(ac_tab) on any node. The part before the
%% first period is left out, because it differs between the nodes that print the reference.
IdentityOf = fun(Table) ->
    [_Node, Numbers] = binary:split(list_to_binary(ref_to_list(Table)), <<".">>),
    erlang:phash2(Numbers, 1 bsl 32) + 1
end,
