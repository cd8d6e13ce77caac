%% A child that calls the Go program when it starts and when it stops.
-module(customer).
-export([start_link/0, init/1, terminate/2]).

start_link() ->
    gen_server:start_link(?MODULE, [], []).

init([]) ->
    process_flag(trap_exit, true),
    io:format("first call: ~p~n", [shop:add("milk", 1)]),
    {ok, []}.

terminate(_Reason, _State) ->
    io:format("last call: ~p~n", [shop:add("coffee", 1)]).
