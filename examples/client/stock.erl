%% erlc examples/client/stock.erl && erl -name shop@127.0.0.1 -run stock start
-module(stock).
-behaviour(gen_server).
-export([start/0, init/1, handle_call/3, handle_cast/2]).

start() -> gen_server:start({local, stock}, ?MODULE, #{<<"nut">> => #{name => <<"nut">>, count => 17, tags => [metal, small]}}, []).

init(Items) -> {ok, Items}.

handle_call({find, Name}, _From, Items) when Name =/= <<>> ->
    case Items of
        #{Name := Item} -> {reply, {ok, Item}, Items};
        #{} -> {reply, {error, not_found}, Items}
    end.

handle_cast(_, Items) -> {noreply, Items}.
