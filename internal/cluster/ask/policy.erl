%% Reports how this node would treat a connection from one peer. Half a handshake can't show that,
%% because it uses an alias, and ends before the cookies are compared.
%%
%% Input:   Peer - the node
%% Input:   Alias - the name that its probe uses, as a binary
%% Input:   Salt - random bytes for the digest of the cookie
%% Result:  A form.Policy.
%% Cost:    Two calls to net_kernel.

{ok, Allowed} = net_kernel:allowed(),

%% If both nodes dial, the attempt of the one whose name sorts last decides.
IsDialing = node() > Peer andalso net_kernel:node_info(Peer, state) =:= {ok, pending},

%% Accepting a probe turns its alias into an atom.
HasSeenAlias = try is_atom(binary_to_existing_atom(Alias, utf8)) catch error:badarg -> false end,

#{cookie => erlang:md5([Salt, atom_to_binary(auth:get_cookie(Peer), utf8)]),
  release => list_to_integer(erlang:system_info(otp_release)),
  has_allow_list => Allowed =/= [],
  is_allowed => Allowed =:= [] orelse dist_util:is_allowed(Peer, Allowed),
  is_dialing => IsDialing,
  has_seen_alias => HasSeenAlias}.
