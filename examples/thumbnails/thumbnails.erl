%% erlc examples/thumbnails/thumbnails.erl && erl -name shop@127.0.0.1
%% 1> {ok, Png} = file:read_file("photo.png"), thumbnails:shrink(Png, 200).
-module(thumbnails).
-export([shrink/2, shrink/3]).

shrink(Png, Width) -> shrink(Png, Width, ['thumbnails@127.0.0.1']).

%% Resizes a PNG. Tries the nodes in order, skipping those that are down or shutting down.
shrink(Png, Width, [Node | Others]) ->
    try
        gen_server:call({thumbnails, Node}, #{image => Png, width => Width})
    catch
        exit:{noproc, _} when Others =/= [] -> shrink(Png, Width, Others);
        exit:{{nodedown, _}, _} when Others =/= [] -> shrink(Png, Width, Others)
    end.
