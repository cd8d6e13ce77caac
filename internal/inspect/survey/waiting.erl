%% Describes the longest mailboxes, the connections that block their senders, and the places where
%% processes keep waiting. sample.erl evaluates this program if the node isn't idle.
%%
%% Input:   Sampled - the processes that were sampled
%% Input:   IsComplete - whether those were all processes
%% Input:   Lengths - {Messages, Pid} for the ten longest mailboxes, the longest first
%% Input:   Suspended - the suspended processes
%% Input:   Candidates - the functions in which to look for groups
%% Input:   Hold - how long a process must keep waiting, in milliseconds
%% Input:   Members - the names of the members that the node saw at its latest pulse, as binaries
%% Uses:    tools.erl - Name, Label, Frames, OwnFrames, Place, InfoOfEach, Select
%% Uses:    budget.erl - FlatMapChunks
%% Uses:    stacks.erl - GroupByStack
%% Uses:    calls.erl - IsProcess, Chain
%% Uses:    groups.erl - FindGroups, Recheck
%% Uses:    await.erl - Await
%% Result:  A health.Sample, and whether it is complete.
%% Cost:    That of groups.erl, a chain for each of ten mailboxes and each target, and up to 1,000
%%          stacks of new processes. It sleeps for Hold if it finds a group or a suspended process.

DescribeMailbox = fun({Messages, Pid}) ->
    [Process | Calls] = Chain(Pid, []),
    Process#{messages => Messages, calls => Calls}
end,

%%% Groups

IsQueue = fun(#{count := Count, target := Target}) -> Count > 1 andalso IsProcess(Target) end,

%% Groups the processes that have started since the sample by their stacks, which show whether new
%% callers are joining a queue.
NewStacks = fun(Parts) ->
    case IsComplete andalso lists:any(IsQueue, Parts) of
        true -> GroupByStack(lists:sublist(processes() -- Sampled, 1000));
        false -> []
    end
end,

%% Returns true if the code that has decided to wait belongs to OTP or Elixir.
IsInLibrary = fun
    IsInLibrary([{timer, sleep, _, _} | Callers]) -> IsInLibrary(Callers);
    IsInLibrary([{'Elixir.Process', sleep, _, _} | Callers]) -> IsInLibrary(Callers);
    IsInLibrary([{erl_eval, _, _, _} | _]) -> false;
    IsInLibrary(Stack) -> OwnFrames(lists:sublist(Stack, 1)) =:= []
end,

DescribeTarget = fun
    (none) -> #{};
    ({peer, Address}) -> #{peer => Address};
    (Process) -> #{calls => Chain(Process, [])}
end,

LabelOfFirst = fun
    ([Pid | _]) -> Label(Pid);
    ([]) -> <<>>
end,

DescribePart = fun(#{stack := Stack, stayed := Stayed, share := Share} = Part, New) ->
    Joined = proplists:get_value(Stack, New, []),
    Description = #{
        count => round(Share * map_get(count, Part)),
        stayed => round(Share * length(Stayed)),
        exited => round(Share * length(map_get(exited, Part))),
        new => round(Share * length(Joined)),
        unseen => map_get(unseen, Part),
        name => LabelOfFirst(Stayed),
        stack => Frames(Stack),
        place => Place(Stack),
        library => IsInLibrary(Stack)
    },
    maps:merge(Description, DescribeTarget(map_get(target, Part)))
end,

%%% Connections

%% Returns true if a connection's port has no unsent data. With transports such as TLS, the
%% controller is a process, which doesn't report that.
IsDrained = fun(Controller) ->
    is_port(Controller) andalso erlang:port_info(Controller, queue_size) =:= {queue_size, 0}
end,

%% A send with nosuspend fails if the connection's buffer is full, for any transport. Otherwise the
%% message is delivered, and Erlang drops it because the name isn't registered.
IsBlocked = fun(Node) ->
    erlang:send({gonode_nobody, Node}, probe, [nosuspend, noconnect]) =:= nosuspend
end,

%% C and Java nodes, which are hidden, would pass the probe to their program. Hidden nodes are
%% therefore probed only if they have fallen behind. Members, including the Go nodes that are hidden
%% only from Erlang, are always probed, because senders can fill the buffer even while the port keeps up.
NodesToProbe = fun() ->
    Drained = [Node || {Node, Controller} <- erlang:system_info(dist_ctrl), IsDrained(Controller)],
    Spared = [Node || Node <- Drained, not lists:member(atom_to_binary(Node, utf8), Members)],
    nodes(visible) ++ (nodes(hidden) -- Spared)
end,

StillSuspended = fun(Pids) -> Select(InfoOfEach(Pids, status), {{'_', suspended}, '$1'}, [], '$1') end,

BlockedLinks = fun() ->
    case length(FlatMapChunks(StillSuspended, Suspended)) of
        0 ->
            [];
        Senders ->
            Blocked = lists:filter(IsBlocked, NodesToProbe()),
            [#{node => Name(Node), waiting => Senders} || Node <- Blocked]
    end
end,

%%% The sample

%% timer:sleep/1 would make this process look like a waiting one to other Go nodes.
Pause = fun
    ([], []) -> ok;
    (_, _) -> Await(Hold, fun(Expired) -> receive Expired -> Expired end end)
end,

Main = fun() ->
    Mailboxes = lists:map(DescribeMailbox, Lengths),
    Groups = FindGroups(Candidates),
    Pause(Groups, Suspended),
    Parts = lists:flatmap(Recheck, Groups),
    New = NewStacks(Parts),
    #{complete => IsComplete,
      mailboxes => Mailboxes,
      links => BlockedLinks(),
      groups => [DescribePart(Part, New) || Part <- Parts]}
end,
Main().
