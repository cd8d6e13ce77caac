%% Reads the state of an OTP process inside that process. sys:get_state/1 would copy the state, and
%% the copy would lose its sharing.
%%
%% Uses:    await.erl - Await
%% Defines: StartIn, RunIn, Nobody
%% Cost:    A call sends one system message, and the process then runs the given function.

%% Nobody is a process that has exited, so a message to it is never copied.
{Nobody, NobodyMonitor} = spawn_monitor(erlang, self, []),
receive
    {'DOWN', NobodyMonitor, _, _, _} -> ok
end,

%% Has Pid send {Tag, Read(State)} to the caller. The state doesn't change. The reply to
%% replace_state contains it, and is therefore addressed to Nobody.
StartIn = fun(Pid, Read, Tag) ->
    Caller = self(),
    SendResult = fun(State) ->
        try Caller ! {Tag, Read(State)} catch _:_ -> ok end,
        State
    end,
    Pid ! {system, {Nobody, make_ref()}, {replace_state, SendResult}}
end,

%% Calls Read(State) in Pid, and returns {ok, Result} or timeout.
RunIn = fun(Pid, Read, Timeout) ->
    Ref = make_ref(),
    StartIn(Pid, Read, Ref),
    Await(Timeout, fun(Expired) ->
        receive
            {Ref, Result} -> Result;
            Expired -> Expired
        end
    end)
end,
