%% Finds out whether this node could dial another one, without connecting the nodes.
%%
%% Input:   Target - the other node
%% Input:   Limit - the timeout for each step after resolving the name, in milliseconds
%% Uses:    reach.erl - ReachAndHold
%% Result:  true or false
%% Cost:    One call to net_kernel, and one of ReachAndHold.

{ok, Allowed} = net_kernel:allowed(),
IsAllowed = Allowed =:= [] orelse lists:member(Target, Allowed),
IsAllowed andalso ReachAndHold(Target, [Limit], 0) =:= ok.
