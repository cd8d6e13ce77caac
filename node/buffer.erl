%% Raises the size of the receive buffer on the connection to a node, unless it is larger already.
%%
%% Input:   Node - the other end of the connection
%% Input:   Size - the size in bytes
%% Result:  The result of the last call to net_kernel.
%% Cost:    At most two calls to net_kernel.

case net_kernel:getopts(Node, [buffer]) of
    {ok, [{buffer, Current}]} when Current < Size -> net_kernel:setopts(Node, [{buffer, Size}]);
    Other -> Other
end.
