%% Waits for a process on a Go node to exit.
%%
%% Input:   Pid - the process
%% Input:   Window - how long to wait, in milliseconds
%% Uses:    await.erl - Await
%% Result:  The exit reason if it is an atom, or else running after Window.
%% Cost:    One monitor.

put('$initial_call', {gonode, query, 0}),
monitor(process, Pid),
ReceiveExit = fun(Expired) ->
    receive
        {'DOWN', _, _, _, Reason} when is_atom(Reason) -> Reason;
        Expired -> Expired
    end
end,
case Await(Window, ReceiveExit) of
    {ok, Reason} -> Reason;
    timeout -> running
end.
