%% Lists the nodes whose global has greeted this node's. An Erlang node that builds a full mesh does
%% that as soon as it has connected. Go nodes and nodes in other languages never do.
%%
%% Defines: Greeted
%% Cost:    A call copies the dictionary of global_name_server, which has a few entries for each node.

Greeted = fun() ->
    {dictionary, Dictionary} = process_info(whereis(global_name_server), dictionary),
    [Node || {{sync_tag_his, Node}, _} <- Dictionary]
end,
