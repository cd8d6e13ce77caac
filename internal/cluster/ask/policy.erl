%% Reports how this node would treat a connection from one peer. Half a handshake can't show that,
%% because it uses an alias, and ends before the cookies are compared.
%%
%% Input:   Peer - the node
%% Input:   Alias - the name that its handshake uses, as a binary
%% Uses:    settings.erl - Release, Allowed, HasTLS, SettingsFor
%% Result:  A form.Policy.
%% Cost:    Two calls to net_kernel.

IsListed = fun(Name) -> Allowed =:= [] orelse dist_util:is_allowed(Name, Allowed) end,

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

%% If a peer shows a certificate, the allow list is compared only with the hosts in it. Kernel TLS
%% doesn't do that.
ListsHosts = Allowed =/= [] andalso HasTLS
    andalso ServerOption(verify, verify_none) =:= verify_peer
    andalso ServerOption(fail_if_no_peer_cert, Release >= 26) =:= true
    andalso ServerOption(ktls, false) =/= true,

%% If both nodes dial, the attempt of the one whose name sorts last decides.
IsDialing = node() > Peer andalso net_kernel:node_info(Peer, state) =:= {ok, pending},

%% Accepting a handshake turns its alias into an atom.
HasSeenAlias = try is_atom(binary_to_existing_atom(Alias, utf8)) catch error:badarg -> false end,

(SettingsFor(Peer))#{is_allowed => IsListed(Peer),
                     is_dialing => IsDialing,
                     lists_alias => IsListed(unicode:characters_to_list(Alias)),
                     lists_hosts => ListsHosts,
                     has_seen_alias => HasSeenAlias}.
