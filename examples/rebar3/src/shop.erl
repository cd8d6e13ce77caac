%% Calls the Go service in native/stock.
-module(shop).

-export([add/2, take/2]).

-spec add(unicode:chardata(), non_neg_integer()) -> {ok, non_neg_integer()} | {error, term()}.
add(SKU, Count) ->
    gen_server:call({stock, gonode_child:node_name(stock)}, {add, SKU, Count}).

-spec take(unicode:chardata(), non_neg_integer()) -> {ok, non_neg_integer()} | {error, term()}.
take(SKU, Count) ->
    gen_server:call({stock, gonode_child:node_name(stock)}, {take, SKU, Count}).
