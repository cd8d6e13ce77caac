%% Finds out whether this node can connect to other nodes, without connecting to them.
%%
%% The node's own distribution module begins a handshake with each, so its TLS options and its epmd
%% module apply. The module gets the name in a spelling that leads to the same port, but doesn't
%% equal the name in the peer's challenge. So it gives up there, and its exit reason tells which node
%% has responded. The handshake uses an alias, because the peer would otherwise hold back its own
%% connections to this node meanwhile.
%%
%% Input:   To - the nodes
%% Input:   Skipped - those among them with which no handshake may be begun
%% Input:   SkippedWithList - the same, but only if this node has an allow list
%% Input:   Alias - the name under which this node introduces itself
%% Input:   Limit - the time for all handshakes together, in milliseconds
%% Input:   Salt - random bytes for the digests of the cookies; see policy.erl
%% Result:  A map from each node to a form.Attempt.
%% Cost:    Half a handshake for each node, up to 64 at a time. No node registers a connection.

process_flag(trap_exit, true),
Timer = erlang:start_timer(Limit, self(), expired),

Release = list_to_integer(erlang:system_info(otp_release)),
{ok, Allowed} = net_kernel:allowed(),
HasTLS = whereis(ssl_dist_sup) =/= undefined,
Names = case net_kernel:longnames() of
    true -> longnames;
    _ -> shortnames
end,
SetupTime = net_kernel:connecttime(),

%% OTP 27 uses the first of several flags, whereas OTP 25 ignores them all.
Protocols = case init:get_argument(proto_dist) of
    {ok, [First | _]} when Release >= 27 -> {ok, [First]};
    Given -> Given
end,

%% Other modules may log either spelling as an error.
{Module, Spelling} = case Protocols of
    error -> {inet_tcp_dist, doubled};
    {ok, [["inet_tcp"]]} -> {inet_tcp_dist, doubled};
    {ok, [["inet6_tcp"]]} -> {inet6_tcp_dist, doubled};
    {ok, [["inet_tls"]]} when Release >= 26 -> {inet_tls_dist, doubled};
    {ok, [["inet6_tls"]]} when Release >= 26 -> {inet6_tls_dist, doubled};
    {ok, [["inet_tls"]]} -> {inet_tls_dist, string};
    {ok, [["inet6_tls"]]} -> {inet6_tls_dist, string};
    _ -> {unknown, unknown}
end,

%% Returns the process that makes the attempt. It is linked to this one.
Begin = fun(Node) ->
    Name = case Spelling of
        doubled -> binary_to_atom(binary:replace(atom_to_binary(Node), <<"@">>, <<"@@">>));
        string -> atom_to_list(Node)
    end,
    try
        Module:setup(Name, hidden, Alias, Names, SetupTime)
    catch
        error:undef -> spawn_link(erlang, exit, [undef])
    end
end,

Collect = fun
    Collect([Node | Waiting], Running, Results) when map_size(Running) < 64 ->
        Collect(Waiting, Running#{Begin(Node) => Node}, Results);
    Collect([], Running, Results) when map_size(Running) =:= 0 ->
        Results;
    Collect(Waiting, Running, Results) ->
        receive
            {'EXIT', Pid, Reason} when is_map_key(Pid, Running) ->
                {Node, Others} = maps:take(Pid, Running),
                Name = binary_to_list(atom_to_binary(Node)),
                Result = case Reason of
                    {recv_challenge_failed, no_node, Name} -> responded;
                    {recv_status_failed, not_allowed} -> refused;
                    _ -> failed
                end,
                Collect(Waiting, Others, Results#{Node => Result});
            {timeout, Timer, expired} ->
                [exit(Attempt, kill) || Attempt <- maps:keys(Running)],
                Results
        end
end,

Untried = case {Module, Allowed} of
    {unknown, _} -> [{Peer, unsupported} || Peer <- To];
    {_, []} -> [{Peer, skipped} || Peer <- Skipped];
    _ -> [{Peer, skipped} || Peer <- Skipped ++ SkippedWithList]
end,
Outcomes = Collect(To -- proplists:get_keys(Untried), #{}, maps:from_list(Untried)),

maps:from_list([
    {Peer, #{outcome => maps:get(Peer, Outcomes, timeout),
             cookie => erlang:md5([Salt, atom_to_binary(auth:get_cookie(Peer))]),
             release => Release,
             has_tls => HasTLS,
             has_long_names => Names =:= longnames,
             is_allowed => Allowed =:= [] orelse lists:member(Peer, Allowed),
             is_dialing => net_kernel:node_info(Peer, state) =:= {ok, pending}}}
    || Peer <- To]).
