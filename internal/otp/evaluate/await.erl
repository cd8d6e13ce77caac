%% Gives a receive a timeout. Programs must use this instead of after, unless the timeout is a
%% literal 0 or infinity.
%%
%% An interpreted receive ... after can crash the VM, at least on OTP 23 to 29. That happens if the
%% process is preempted while the interpreter matches any message, and the timeout expires before
%% the process runs again. A timer's message is safe.
%%
%% Defines: Await
%% Cost:    A call starts one timer, and leaves no message behind, unless a debugger has suspended
%%          the process on OTP 29.

%% Returns {ok, Receive(Expired)}, or timeout after Timeout milliseconds. Receive must consist of a
%% receive that also accepts the message Expired, and then returns it.
Await = fun
    (infinity, Receive) ->
        {ok, Receive(make_ref())};
    (Timeout, Receive) ->
        Expired = make_ref(),
        Deadline = erlang:monotonic_time(millisecond) + Timeout,
        Timer = erlang:send_after(Timeout, self(), Expired),
        case Receive(Expired) of
            Expired ->
                %% On a busy node, the awaited message may be in the mailbox behind the timer's.
                self() ! Expired,
                case Receive(Expired) of
                    Expired -> timeout;
                    Late -> receive Expired -> {ok, Late} end
                end;
            Result ->
                %% If the timer has expired, its message may still be on the way. On OTP 29, a timer
                %% that suspend_process/1 has paused can't be canceled either, but isn't due yet.
                IsCanceled = erlang:cancel_timer(Timer) =/= false,
                case IsCanceled orelse erlang:monotonic_time(millisecond) < Deadline of
                    true -> {ok, Result};
                    false -> receive Expired -> {ok, Result} end
                end
        end
end,
