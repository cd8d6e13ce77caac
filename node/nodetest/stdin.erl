%% Reads the cookie from the standard input, because other users could see an argument. It comes with
%% the cookies for particular peers, which keep the sides of a split apart. The node then stops
%% cleanly when it reads the term stop. It halts at the end of the input, so that it can't outlive
%% the test binary.
%%
%% Result:  The pid of the process that keeps reading.
%% Cost:    One process.

{ok, {Cookie, PeerCookies}} = io:read(""),
SetPeerCookie = fun({Peer, PeerCookie}) -> erlang:set_cookie(list_to_atom(Peer), list_to_atom(PeerCookie)) end,
lists:foreach(SetPeerCookie, PeerCookies),
erlang:set_cookie(node(), list_to_atom(Cookie)),

Obey = fun Obey() ->
    case io:read("") of
        {ok, stop} ->
            init:stop(),
            Obey();
        _ ->
            halt()
    end
end,

spawn(Obey).
