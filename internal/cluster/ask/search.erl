%% Finds out which nodes are running, as far as this node can tell without connecting to them. It
%% omits those that it is connected to.
%%
%% Input:   Self - the Go node
%% Input:   Hosts - a map from each host to a list of names, as binaries. An empty name stands for
%%          every node that epmd has.
%% Input:   Limit - the time for each step, in milliseconds
%% Uses:    batches.erl - FlatMap
%% Uses:    reach.erl - Within, Resolve, ReachAndHold
%% Result:  An await.Findings with the sightings.
%% Cost:    One epmd query for each host, and one port check for each node that is registered there.
%%          Without epmd, one port check for each name.

UsesEPMD = net_kernel:epmd_module() =:= erl_epmd
    andalso erl_epmd:listen_port_please(node, "") =:= {ok, 0},

NodeOf = fun(Name, Host) -> binary_to_atom(<<Name/binary, "@", Host/binary>>, utf8) end,

NamesAt = fun(Address) ->
    case Within(Limit, fun() -> erl_epmd:names(Address) end) of
        {ok, Entries} -> [unicode:characters_to_binary(Name) || {Name, _Port} <- Entries];
        _ -> []
    end
end,

Registered = fun(Host) ->
    %% A lack of sockets must not pass for a host without nodes.
    {ok, Socket} = prim_inet:open(tcp, inet, stream),
    prim_inet:close(Socket),
    Lookup = fun() -> Resolve(NodeOf(<<"epmd">>, Host), "epmd", binary_to_list(Host)) end,
    case Within(net_kernel:connecttime(), Lookup) of
        {_Family, {ok, Address}} -> NamesAt(Address);
        _ -> []
    end
end,

CandidatesOn = fun({Host, Names}) ->
    Found = case {UsesEPMD, lists:member(<<>>, Names)} of
        {true, true} -> Registered(Host);
        {true, false} -> [Name || Name <- Registered(Host), lists:member(Name, Names)];
        {false, _} -> Names -- [<<>>]
    end,
    [NodeOf(Name, Host) || Name <- Found]
end,

%% Without epmd, only the port shows that a node runs, and a proxy may have accepted the connection.
Hold = case UsesEPMD of
    true -> 0;
    false -> Limit div 4
end,

Sight = fun(Node) ->
    Responds = case ReachAndHold(Node, [Limit], Hold) of
        ok -> true;
        {socket, Reason} -> error(Reason);
        {_Step, _Reason} -> false
    end,
    HasOtherCookie = auth:get_cookie(Node) =/= auth:get_cookie(Self),
    case UsesEPMD orelse Responds of
        true -> [#{name => Node, port_responds => Responds, has_other_cookie => HasOtherCookie}];
        false -> []
    end
end,

Candidates = FlatMap(CandidatesOn, maps:to_list(Hosts)) -- [node() | nodes(connected)],
#{sightings => FlatMap(Sight, Candidates)}.
