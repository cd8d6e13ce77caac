%% Waits until the node shuts down, and returns why.
%%
%% Input:   Window - how long to wait, in milliseconds
%% Result:  stopped or gave_up, or running after Window.
%% Cost:    Two monitors. This process runs at high priority.

put('$initial_call', {gonode, query, 0}),
process_flag(priority, high),
erlang:send_after(Window, self(), window),

%% The group leader exits when gonode does. A monitor must not make the node connect to it.
Client = group_leader(),
lists:member(node(Client), nodes(connected)) andalso monitor(process, Client),

%% Kernel stops this process early, after all other applications, and before distribution.
Ref = monitor(process, kernel_refc),
receive
    {'DOWN', Ref, _, _, shutdown} ->
        case init:get_status() of
            {stopping, _} -> stopped;
            _ -> gave_up
        end;
    {'DOWN', _, _, _, _} ->
        running;
    window ->
        running
end.
