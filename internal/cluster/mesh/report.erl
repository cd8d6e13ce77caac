%% Sends the members that this node is connected to: at once, after each change, and as a sign of
%% life while nothing changes. It stops when the Go node has canceled the call or has disconnected.
%%
%% Input:   Self - the Go node
%% Input:   Limit - the longest time between two messages, in milliseconds
%% Uses:    await.erl - Await
%% Uses:    greeted.erl - Greeted
%% Uses:    members.erl - Members
%% Result:  ok
%% Cost:    One waiting process, which sends at most 100 messages a second. A new node that
%%          doesn't greet global costs up to a dozen calls to it.

%% A new node's mark or greeting follows its connection, but no message announces either. So for this
%% many milliseconds after a change, the program looks again at doubling intervals.
Settling = 1000,

%% The caller of an RPC monitors its process.
IsWanted = fun() ->
    {monitored_by, Monitors} = process_info(self(), monitored_by),
    Callers = [node(Pid) || Pid <- Monitors, is_pid(Pid)],
    lists:member(Self, nodes(connected)) andalso lists:member(Self, Callers)
end,

ReceiveChange = fun(Expired) ->
    receive
        {_, _, _} -> changed;
        Expired -> Expired
    end
end,

DiscardChanges = fun DiscardChanges() ->
    receive
        {_, _, _} -> DiscardChanges()
    after 0 -> ok
    end
end,

%% Returns those of the nodes that global has no dealings with. An Erlang node greets global, unless
%% another member has introduced it, in which case global knows it.
Strangers = fun(Nodes) ->
    case Nodes -- Greeted() of
        [] ->
            [];
        Silent ->
            try Silent -- gen_server:call(global_name_server, get_known, 100)
            catch exit:_ -> Silent
            end
    end
end,

%% A node in another language may be about to dial the Go node, and few of them survive a dial that
%% crosses their own. So a new visible node is held back while it is a stranger, until it has settled.
%% Held and the result map such nodes to the time until which they are held back.
HoldBack = fun(New, Held) ->
    Until = erlang:monotonic_time(millisecond) + Settling,
    case New -- nodes(hidden) of
        [] -> #{};
        Visible -> maps:from_list([{Node, maps:get(Node, Held, Until)} || Node <- Strangers(Visible)])
    end
end,

%% Returns the time by which the next message is due.
Send = fun(Nodes) ->
    erlang:send({global_name_server, Self}, {gonode_members, Nodes}, [noconnect]),
    %% Changes often come in bursts, which this pause turns into one message.
    Await(10, fun(Expired) -> receive Expired -> Expired end end),
    erlang:monotonic_time(millisecond) + Limit
end,

%% Waits for a change, or until it is time to look again. Quiet and the result are the time that has
%% been spent waiting since the last change.
Wait = fun(Due, Quiet) ->
    Rest = max(Due - erlang:monotonic_time(millisecond), 0),
    Time = if Quiet < Settling -> min(Rest, Quiet + 1); true -> Rest end,
    case Await(Time, ReceiveChange) of
        {ok, changed} -> DiscardChanges(), 0;
        timeout -> Quiet + Time
    end
end,

Report = fun Report(Sent, Due, Waited, Earlier) ->
    Quiet = Wait(Due, Waited),
    All = lists:sort(Members()),
    Held = HoldBack(All -- Sent, Earlier),
    Now = erlang:monotonic_time(millisecond),
    Nodes = All -- [Node || {Node, Until} <- maps:to_list(Held), Now < Until],
    case Nodes =:= Sent andalso Now < Due of
        true -> Report(Sent, Due, Quiet, Held);
        false -> IsWanted() andalso Report(Nodes, Send(Nodes), Quiet, Held)
    end
end,

net_kernel:monitor_nodes(true, [{node_type, all}]),
First = lists:sort(Members()),
Report(First, Send(First), 0, #{}),
ok.
