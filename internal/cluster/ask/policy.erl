%% Reports how this node would treat a connection from one peer. Half a handshake can't show that,
%% because it uses an alias, and ends before the cookies are compared.
%%
%% Input:   Peer - the node
%% Input:   Alias - the name that its handshake uses, as a binary
%% Input:   Salt - random bytes for the digest of the cookie
%% Result:  A form.Policy.
%% Cost:    Two calls to net_kernel.

Release = list_to_integer(erlang:system_info(otp_release)),
{ok, Allowed} = net_kernel:allowed(),
HasTLS = whereis(ssl_dist_sup) =/= undefined,

%% If a peer shows a certificate, the allow list is compared only with the hosts in it. Kernel TLS
%% doesn't do that. This program runs for every pair, and funs are slow to interpret, so only a node
%% with TLS and an allow list creates one.
ListsHosts = Allowed =/= [] andalso HasTLS andalso begin
    %% Returns a TLS option of the accepting side, from -ssl_dist_optfile or else from -ssl_dist_opt.
    ServerOption = fun(Key, Default) ->
        Find = fun Find([Name, Value | _], Name) -> list_to_atom(Value);
                   Find([_, _ | Rest], Name) -> Find(Rest, Name);
                   Find(_, _) -> Default
        end,
        try
            proplists:get_value(Key, ets:lookup_element(ssl_dist_opts, server, 2), Default)
        catch
            error:badarg ->
                Words = lists:append([Given || {ssl_dist_opt, Given} <- init:get_arguments()]),
                Find(Words, "server_" ++ atom_to_list(Key))
        end
    end,
    ServerOption(verify, verify_none) =:= verify_peer
        andalso ServerOption(fail_if_no_peer_cert, Release >= 26) =:= true
        andalso ServerOption(ktls, false) =/= true
end,

%% If both nodes dial, the attempt of the one whose name sorts last decides.
IsDialing = node() > Peer andalso net_kernel:node_info(Peer, state) =:= {ok, pending},

%% Accepting a handshake turns its alias into an atom.
HasSeenAlias = try is_atom(binary_to_existing_atom(Alias, utf8)) catch error:badarg -> false end,

#{cookie => erlang:md5([Salt, atom_to_binary(auth:get_cookie(Peer))]),
  release => Release,
  has_tls => HasTLS,
  is_allowed => Allowed =:= [] orelse dist_util:is_allowed(Peer, Allowed),
  is_dialing => IsDialing,
  lists_alias => Allowed =:= [] orelse dist_util:is_allowed(unicode:characters_to_list(Alias), Allowed),
  lists_hosts => ListsHosts,
  has_seen_alias => HasSeenAlias}.
