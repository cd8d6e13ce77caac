%% Returns the identity of another node. Its time offset serves as that, because it differs between
%% runs.
%%
%% Input:   To - a list of that one node
%% Input:   MayConnect - whether to open a hidden connection if there is none
%% Input:   Limit - the timeout for the call, in milliseconds
%% Uses:    visit.erl - Leave
%% Result:  A form.Answer, whose id is 0 if the node doesn't respond.
%% Cost:    One remote call, and at most one short-lived connection.

[Target] = To,

IsConnected = case lists:member(Target, nodes()) of
    true -> true;
    false when MayConnect -> net_kernel:hidden_connect_node(Target) =:= true;
    false -> false
end,

Identity = case IsConnected of
    true -> try erpc:call(Target, erlang, time_offset, [], Limit) catch _:_ -> 0 end;
    false -> 0
end,

Leave(Target),
#{id => Identity}.
