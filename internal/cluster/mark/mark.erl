%% Marks the Go node as a member. It fails, and leaves nothing behind, if no process can be spawned.
%%
%% Input:   Self - the Go node
%% Input:   Name - the name of the mark
%% Result:  ok
%% Cost:    One waiting process, which exits when the Go node disconnects.

Wait = fun Wait() ->
    receive
        {nodedown, Self, _} -> ok;
        _ -> Wait()
    end
end,

%% monitor_node/2 would dial the Go node if it had just disconnected.
Mark = spawn(fun() ->
    net_kernel:monitor_nodes(true, [{node_type, hidden}]),
    lists:member(Self, nodes(hidden)) andalso Wait()
end),

%% The mark of an earlier connection may not have exited yet.
try
    Earlier = whereis(Name),
    unregister(Name),
    Earlier ! {nodedown, Self, []}
catch
    error:badarg -> ok
end,

%% This fails if the new mark has already exited, or another call has registered one meanwhile.
try register(Name, Mark) of
    true -> ok
catch
    error:badarg -> exit(Mark, kill), error(badarg)
end.
