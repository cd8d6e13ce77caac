%% Waits for a process on a Go node to exit.
%%
%% Input:   Pid - the process
%% Input:   Window - how long to wait, in milliseconds
%% Result:  The exit reason if it is an atom, or else running after Window.
%% Cost:    One monitor.

put('$initial_call', {gonode, query, 0}),
monitor(process, Pid),
receive
    {'DOWN', _, _, _, Reason} when is_atom(Reason) -> Reason
after Window ->
    running
end.
