%% Takes orders, and prints them.
-module(shop_orders).
-behaviour(gen_server).
-export([start_link/0, init/1, handle_call/3, handle_cast/2]).

-spec start_link() -> {ok, pid()} | ignore | {error, term()}.
start_link() -> gen_server:start_link({local, orders}, ?MODULE, [], []).

-spec init([]) -> {ok, []}.
init([]) -> {ok, []}.

-spec handle_call({order, binary(), binary()}, {pid(), term()}, []) -> {reply, binary(), []}.
handle_call({order, Customer, Item}, _From, State) ->
    Receipt = iolist_to_binary([Item, " for ", Customer, " from ", atom_to_binary(node())]),
    io:format("~s~n", [Receipt]),
    {reply, Receipt, State}.

-spec handle_cast(term(), []) -> {noreply, []}.
handle_cast(_Request, State) -> {noreply, State}.
