%% Reads the settings that decide whether this node and a peer can connect.
%%
%% Input:   Salt - random bytes for the digest of a cookie
%% Defines: Release, Allowed, HasTLS, SettingsFor
%% Cost:    One call to net_kernel.

Release = list_to_integer(erlang:system_info(otp_release)),
{ok, Allowed} = net_kernel:allowed(),
HasTLS = whereis(ssl_dist_sup) =/= undefined,

%% Returns a part of a form.Settings.
SettingsFor = fun(Peer) ->
    #{cookie => erlang:md5([Salt, atom_to_binary(auth:get_cookie(Peer), utf8)]),
      release => Release,
      has_tls => HasTLS}
end,
