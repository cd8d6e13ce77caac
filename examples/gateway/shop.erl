%% A shop in Erlang for the gateway: the application and its supervisor; see docs/routing.md.
-module(shop).
-behaviour(application).
-behaviour(supervisor).
-export([main/0, start/2, stop/1, init/1]).

%% Starts the application without an .app file.
-spec main() -> ok.
main() ->
    ok = application:load({application, shop, [{mod, {?MODULE, []}}]}),
    ok = application:start(shop).

-spec start(application:start_type(), []) -> {ok, pid()}.
start(_Type, []) -> {ok, _} = supervisor:start_link(?MODULE, []).

-spec stop(term()) -> ok.
stop(_State) -> ok.

-spec init([]) -> {ok, {supervisor:sup_flags(), [supervisor:child_spec()]}}.
init([]) ->
    DrainTime = application:get_env(shop, drain_time, 3000),
    Children = [
        #{id => pg, start => {pg, start_link, []}},
        #{id => orders, start => {shop_orders, start_link, []}},
        #{id => ready, start => {shop_ready, start_link, [DrainTime]}, shutdown => DrainTime + 1000}
    ],
    {ok, {#{strategy => one_for_one}, Children}}.
