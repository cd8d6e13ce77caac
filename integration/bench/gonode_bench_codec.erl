%% The workloads that compare etf.Marshal and etf.Unmarshal with term_to_binary/1 and binary_to_term/1; see gonode_bench.erl.
%% The peer works alone, so nothing is sent while the time is measured.
-module(gonode_bench_codec).
-export([repeat/4]).
-export([encode_small/2, encode_wide/2, encode_nested/2, encode_one/2, encode_maps/2]).
-export([decode_small/2, decode_wide/2, decode_nested/2, decode_one/2, decode_maps/2]).

%% A Go node has a type for each shape: a slice of structs, a single struct for one, and a []map[string]any for maps.
-type shape() :: small | wide | nested | one | maps.
-type result() :: {Conversions :: pos_integer(), Nanoseconds :: integer()}.

%%% Peer. A Go node exports the same function.

%% Encodes or decodes the term in Binary N times, and returns the nanoseconds that this took.
-spec repeat(encode | decode, shape(), binary(), pos_integer()) -> integer().
repeat(encode, _, Binary, N) ->
    Term = binary_to_term(Binary),
    time(fun() -> term_to_binary(Term) end, N);
repeat(decode, _, Binary, N) ->
    time(fun() -> binary_to_term(Binary) end, N).

time(F, N) ->
    {_, Time} = gonode_bench:timed(fun() -> loop(F, N) end),
    Time.

loop(_, 0) -> ok;
loop(F, N) -> _ = F(), loop(F, N - 1).

%%% Workloads

-spec encode_small(node(), pos_integer()) -> result().
encode_small(Peer, N) -> run(Peer, encode, small, N).

-spec encode_wide(node(), pos_integer()) -> result().
encode_wide(Peer, N) -> run(Peer, encode, wide, N).

-spec encode_nested(node(), pos_integer()) -> result().
encode_nested(Peer, N) -> run(Peer, encode, nested, N).

-spec encode_one(node(), pos_integer()) -> result().
encode_one(Peer, N) -> run(Peer, encode, one, N).

-spec encode_maps(node(), pos_integer()) -> result().
encode_maps(Peer, N) -> run(Peer, encode, maps, N).

-spec decode_small(node(), pos_integer()) -> result().
decode_small(Peer, N) -> run(Peer, decode, small, N).

-spec decode_wide(node(), pos_integer()) -> result().
decode_wide(Peer, N) -> run(Peer, decode, wide, N).

-spec decode_nested(node(), pos_integer()) -> result().
decode_nested(Peer, N) -> run(Peer, decode, nested, N).

-spec decode_one(node(), pos_integer()) -> result().
decode_one(Peer, N) -> run(Peer, decode, one, N).

-spec decode_maps(node(), pos_integer()) -> result().
decode_maps(Peer, N) -> run(Peer, decode, maps, N).

run(Peer, Direction, Shape, N) ->
    {N, erpc:call(Peer, ?MODULE, repeat, [Direction, Shape, term_to_binary(term(Shape)), N])}.

%%% Terms

term(small) -> gonode_bench:maps();
term(wide) -> [product(I) || I <- lists:seq(1, 50)];
term(nested) -> [order(User) || User <- gonode_bench:maps()];
term(one) -> hd(gonode_bench:maps());
term(maps) -> [with_string_keys(User) || User <- gonode_bench:maps()].

product(I) ->
    #{id => I, shop_id => 1000 + I, vendor_id => 7, category_id => 300, stock => 12, reserved => 0, price_cents => 1250, cost_cents => 800,
      sku => <<"TEA-0001">>, name => <<"Green tea">>, brand => <<"Leaf">>, currency => <<"EUR">>, country => <<"JP">>,
      summary => <<"Loose leaves from the first harvest">>, weight => 0.25, rating => 4.5, tax_rate => 0.07,
      visible => true, featured => false, status => active}.

order(User = #{id := I}) ->
    #{id => I, customer => User, address => #{street => <<"Main Street 1">>, city => <<"Bern">>, zip => 3000},
      lines => [#{sku => <<"TEA-0001">>, quantity => Quantity, price => 12.5} || Quantity <- [1, 2, 3]]}.

with_string_keys(User) ->
    maps:from_list([{atom_to_binary(Key), Value} || {Key, Value} <- maps:to_list(User#{tags := [<<"admin">>, <<"staff">>]})]).
