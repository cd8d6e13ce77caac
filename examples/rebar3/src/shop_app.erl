-module(shop_app).
-behaviour(application).

-export([start/2, stop/1]).

-spec start(application:start_type(), term()) -> supervisor:startlink_ret().
start(_Type, _Args) ->
    %% Without this, logger hides the Go program's messages of level info.
    ok = logger:set_module_level(gonode_child, info),
    shop_sup:start_link().

-spec stop(term()) -> ok.
stop(_State) ->
    ok.
