-module(shop_SUITE).

-export([all/0, init_per_suite/1, end_per_suite/1, takes_only_what_is_in_stock/1]).

all() ->
    [takes_only_what_is_in_stock].

init_per_suite(Config) ->
    {ok, _} = application:ensure_all_started(shop),
    Config.

end_per_suite(_Config) ->
    application:stop(shop).

takes_only_what_is_in_stock(_Config) ->
    {ok, 5} = shop:add("tea", 5),
    {ok, 2} = shop:take("tea", 3),
    {error, <<"only 2 of tea left">>} = shop:take("tea", 3).
