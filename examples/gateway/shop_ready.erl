%% Keeps the node in the group shops while the application runs; see docs/routing.md.
-module(shop_ready).
-behaviour(gen_server).
-export([start_link/1, init/1, terminate/2, handle_call/3, handle_cast/2]).

-spec start_link(timeout()) -> {ok, pid()} | ignore | {error, term()}.
start_link(DrainTime) -> gen_server:start_link({local, ?MODULE}, ?MODULE, DrainTime, []).

-spec init(timeout()) -> {ok, timeout()}.
init(DrainTime) ->
    process_flag(trap_exit, true),
    ok = pg:join(shops, self()),
    {ok, DrainTime}.

-spec terminate(term(), timeout()) -> ok.
terminate(_Reason, DrainTime) ->
    _ = pg:leave(shops, self()),
    timer:sleep(DrainTime).

-spec handle_call(term(), {pid(), term()}, timeout()) -> {reply, {error, badarg}, timeout()}.
handle_call(_Request, _From, DrainTime) -> {reply, {error, badarg}, DrainTime}.

-spec handle_cast(term(), timeout()) -> {noreply, timeout()}.
handle_cast(_Request, DrainTime) -> {noreply, DrainTime}.
