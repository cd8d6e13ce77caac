%% Gives a receive a timeout. Programs must use this instead of after, unless the timeout is a
%% literal 0 or infinity.
%%
%% An interpreted receive ... after can crash the VM, at least on OTP 23 to 29. That happens if the
%% process is preempted while the interpreter matches any message, and the timeout expires before
%% the process runs again. A timer's message is safe.
%%
%% Defines: Await
%% Cost:    A call starts one timer, and leaves no message behind.

%% Returns {ok, Receive(Expired)}, or timeout after Timeout milliseconds. Receive must consist of a
%% receive that also accepts the message Expired, and then returns it.
Await = fun
    (infinity, Receive) ->
        {ok, Receive(make_ref())};
    (Timeout, Receive) ->
        Expired = make_ref(),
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
                case erlang:cancel_timer(Timer) of
                    %% The timer has expired, but its message may still be on the way.
                    false -> receive Expired -> {ok, Result} end;
                    _ -> {ok, Result}
                end
        end
end,
