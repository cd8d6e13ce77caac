%% Registers the process nodetest, which responds to a pid with that of a new client. A client runs
%% the commands that it receives, and replies with the result or an exit reason.
%%
%% Result:  true
%% Cost:    One process, and one more for each client.

Client = fun Client() ->
    receive
        {From, Tag, {apply, M, F, A}} ->
            From ! {Tag, try {ok, apply(M, F, A)} catch _:Reason -> {exit, Reason} end};
        {From, Tag, {monitor, Process, Node}} ->
            Ref = monitor(process, Process),
            %% Once the ping has returned, the monitor has arrived.
            net_adm:ping(Node),
            From ! {Tag, {ok, ok}},
            receive
                {'DOWN', Ref, _, _, Reason} -> From ! {Tag, {exit, Reason}}
            end
    end,
    Client()
end,

StartClients = fun StartClients() ->
    receive
        From -> From ! spawn(Client)
    end,
    StartClients()
end,

register(nodetest, spawn(StartClients)).
