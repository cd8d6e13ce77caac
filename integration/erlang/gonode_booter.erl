%% An application for the tests of await_cluster. What it does while it starts is a function.
-module(gonode_booter).
-behaviour(application).

-export([boot/2, await/2]).
-export([start/2, stop/1]).

%% Starts an application with the given name. It runs if Boot returns ok.
-spec boot(atom(), fun(() -> ok | {error, term()})) -> ok | {error, term()}.
boot(Name, Boot) ->
    _ = application:unload(Name),
    ok = application:load({application, Name, [{mod, {?MODULE, Boot}}]}),
    case application:start(Name) of
        {error, {Reason, {?MODULE, start, _}}} -> {error, Reason};
        Result -> Result
    end.

%% Starts an application that waits for its cluster, with the default instance of gonode_events.
-spec await(atom(), timeout()) -> ok | {error, term()}.
await(Name, Timeout) -> boot(Name, fun() -> gonode_events:await_cluster(Timeout) end).

-spec start(application:start_type(), fun(() -> ok | {error, term()})) -> {ok, pid()} | {error, term()}.
start(_Type, Boot) ->
    case Boot() of
        ok -> {ok, spawn_link(timer, sleep, [infinity])};
        Error -> Error
    end.

-spec stop(term()) -> ok.
stop(_State) -> ok.
