%% Prints this node's net_ticktime in seconds, and halts the node.
%%
%% Result:  None.
%% Cost:    None.

TickTime = application:get_env(kernel, net_ticktime, 60),
io:format("nodetest_ticktime ~w~n", [TickTime]),
halt().
