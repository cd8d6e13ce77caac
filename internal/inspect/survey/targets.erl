%% Finds out what a group of processes is waiting for. Such a target is another process,
%% {peer, Address}, or none.
%%
%% Uses:    calls.erl - Info, Callees
%% Defines: Spread, Shares
%% Cost:    Shares reads the monitors or the sockets of up to 16 processes, and of their callees.

PeerOfPort = fun(Port) ->
    case erlang:port_info(Port, name) =:= {name, "tcp_inet"} andalso prim_inet:peername(Port) of
        {ok, {IP, Number}} when is_tuple(IP) ->
            [{peer, iolist_to_binary([inet:ntoa(IP), ":", integer_to_list(Number)])}];
        _ ->
            []
    end
end,

%% Returns the other ends of the TCP sockets that a process owns.
Peers = fun(Pid) ->
    Links = lists:sublist(Info(Pid, links, []), 20),
    lists:usort(lists:flatmap(PeerOfPort, lists:filter(fun erlang:is_port/1, Links)))
end,

%% Returns the possible targets of a process that waits in the given module, the likeliest first.
PossibleTargets = fun
    (timer, _) ->
        [];
    ('Elixir.Process', _) ->
        [];
    (prim_inet, Pid) ->
        Peers(Pid);
    (gen, Pid) ->
        case Callees(Pid) of
            [Callee | _] = All when is_pid(Callee) -> All ++ Peers(Callee);
            All -> All
        end;
    (_, Pid) ->
        Callees(Pid)
end,

%% In a large group, a target only counts if several members share it. That excludes the addresses
%% of this node's own clients. Possible has a list of targets for each sampled member.
CommonTargets = fun(Possible) ->
    All = lists:append(Possible),
    case length(Possible) >= 5 of
        true -> All -- lists:usort(All);
        false -> All
    end
end,

FirstCommon = fun(Targets, Common) ->
    case [Target || Target <- Targets, lists:member(Target, Common)] of
        [First | _] -> First;
        [] -> none
    end
end,

%% Returns Count evenly spread elements from the first Length of a list.
Spread = fun(List, Length, Count) ->
    Tuple = list_to_tuple(List),
    [element(1 + I * Length div Count, Tuple) || I <- lists:seq(0, Count - 1)]
end,

%% Samples up to 16 members of a group, and returns each target with its fraction of the sample.
Shares = fun(Module, Members) ->
    Size = min(16, length(Members)),
    Possible = [PossibleTargets(Module, Pid) || Pid <- Spread(Members, length(Members), Size)],
    Common = CommonTargets(Possible),
    Chosen = [FirstCommon(Targets, Common) || Targets <- Possible],
    [{Target, length([Same || Same <- Chosen, Same =:= Target]) / Size}
     || Target <- lists:usort(Chosen)]
end,
