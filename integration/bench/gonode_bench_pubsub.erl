%% The workloads for Phoenix.PubSub; see gonode_bench.erl. The Erlang nodes imitate its adapter: a broadcast goes to the
%% members of a process group, each of which passes it to a subscriber on its own node.
-module(gonode_bench_pubsub).
-export([open/0, subscribe/1, greet/2, is_greeted/1, consume/2, broadcast/4, time_delays/3]).
-export([broadcast_1_map/2, broadcast_50_maps/2, broadcast_1_map_to_3/2, broadcast_50_maps_to_3/2]).
-export([broadcast_event_1_map/2, broadcast_event_50_maps/2, broadcasts_in_1_map/2, broadcasts_in_50_maps/2]).
-export([delay_of_1/2, delay_of_64/2]).

-define(SCOPE, 'Elixir.Phoenix.PubSub').
-define(TOPIC, <<"users">>).
-define(CLOCK, <<"clock">>).
-define(BATCH, 10000). % a batch must fit into the buffer of a Go subscription

-type result() :: {Broadcasts :: pos_integer(), Nanoseconds :: integer()}.
-type percentiles() :: {P50 :: integer(), P99 :: integer()}.

%%% Peer. A Go node exports the same functions. Name is the name of a PubSub.

-spec open() -> ok.
open() ->
    _ = pg:start(?SCOPE),
    ok.

-spec subscribe(binary()) -> ok.
subscribe(Name) ->
    Subscriber = spawn(fun() -> subscriber(0, none) end),
    register(binary_to_atom(Name), Subscriber),
    pg:join(?SCOPE, group(Name), spawn(fun() -> worker(Name, Subscriber) end)).

%% Starts subscribers of the topic "clock", whose broadcasts are system times. Once all of them have received one, the last
%% of them sends {delay, Nanoseconds} to Driver.
-spec time_delays(binary(), pid(), pos_integer()) -> ok.
time_delays(Name, Driver, Subscribers) ->
    Received = atomics:new(1, []),
    Pids = [spawn(fun() -> time_delay(Driver, Received, Subscribers) end) || _ <- lists:seq(1, Subscribers)],
    persistent_term:put({?CLOCK, Name}, Pids).

time_delay(Driver, Received, Subscribers) ->
    Sent = receive Time -> Time end,
    case atomics:add_get(Received, 1, 1) rem Subscribers of
        0 -> Driver ! {delay, os:system_time(nanosecond) - Sent}, ok;
        _ -> ok
    end,
    time_delay(Driver, Received, Subscribers).

%% Connects to a node, and broadcasts a greeting, which consume/2 doesn't count.
-spec greet(binary(), node()) -> ok.
greet(Name, Node) ->
    true = net_kernel:connect_node(Node),
    forward(group(Name), <<"greetings">>, hello, 1).

-spec is_greeted(binary()) -> boolean().
is_greeted(Name) -> persistent_term:get({greeted, Name}, false).

%% Waits until the subscriber has received N more broadcasts.
-spec consume(binary(), pos_integer()) -> ok.
consume(Name, N) -> gen_server:call(binary_to_atom(Name), N, infinity).

-spec broadcast(binary(), message | event, [map()], pos_integer()) -> ok.
broadcast(Name, Kind, Users, N) -> forward(group(Name), ?TOPIC, message(Kind, Users), N).

forward(_, _, _, 0) -> ok;
forward(Group, Topic, Message, N) ->
    lists:foreach(fun(Worker) -> Worker ! {forward_to_local, Topic, Message, ?SCOPE} end, pg:get_members(?SCOPE, Group)),
    forward(Group, Topic, Message, N - 1).

message(message, Users) -> {users, Users};
message(event, Users) ->
    #{'__struct__' => 'Elixir.Phoenix.Socket.Broadcast', topic => ?TOPIC, event => <<"changed">>, payload => #{users => Users}}.

group(Name) -> binary_to_atom(<<"Elixir.", Name/binary, ".Adapter">>).

worker(Name, Subscriber) ->
    receive
        {forward_to_local, ?TOPIC, Message, _} -> Subscriber ! Message;
        {forward_to_local, ?CLOCK, Time, _} -> lists:foreach(fun(Pid) -> Pid ! Time end, persistent_term:get({?CLOCK, Name}));
        {forward_to_local, _, hello, _} -> persistent_term:put({greeted, Name}, true)
    end,
    worker(Name, Subscriber).

subscriber(Count, {From, N}) when Count >= N ->
    gen_server:reply(From, ok),
    subscriber(Count - N, none);
subscriber(Count, Waiting) ->
    receive
        {'$gen_call', From, N} -> subscriber(Count, {From, N});
        _ -> subscriber(Count + 1, Waiting)
    end.

%%% Workloads

-spec broadcast_1_map(node(), pos_integer()) -> result().
broadcast_1_map(Peer, N) -> run(Peer, [node()], message, 1, N).

-spec broadcast_50_maps(node(), pos_integer()) -> result().
broadcast_50_maps(Peer, N) -> run(Peer, [node()], message, 50, N).

-spec broadcast_1_map_to_3(node(), pos_integer()) -> result().
broadcast_1_map_to_3(Peer, N) -> run(Peer, three_nodes(), message, 1, N).

-spec broadcast_50_maps_to_3(node(), pos_integer()) -> result().
broadcast_50_maps_to_3(Peer, N) -> run(Peer, three_nodes(), message, 50, N).

-spec broadcast_event_1_map(node(), pos_integer()) -> result().
broadcast_event_1_map(Peer, N) -> run(Peer, [node()], event, 1, N).

-spec broadcast_event_50_maps(node(), pos_integer()) -> result().
broadcast_event_50_maps(Peer, N) -> run(Peer, [node()], event, 50, N).

-spec broadcasts_in_1_map(node(), pos_integer()) -> result().
broadcasts_in_1_map(Peer, N) -> run(node(), [Peer], message, 1, N).

-spec broadcasts_in_50_maps(node(), pos_integer()) -> result().
broadcasts_in_50_maps(Peer, N) -> run(node(), [Peer], message, 50, N).

-spec delay_of_1(node(), pos_integer()) -> percentiles().
delay_of_1(Peer, N) -> delays(Peer, 1, N).

-spec delay_of_64(node(), pos_integer()) -> percentiles().
delay_of_64(Peer, N) -> delays(Peer, 64, N).

%% Broadcasts N times, one after the other. Both nodes read the same clock, because they run on one machine.
delays(Peer, Subscribers, N) ->
    Name = start_pubsub(node(), [Peer]),
    on([Peer], time_delays, [Name, self(), Subscribers]),
    Group = group(Name),
    gonode_bench:percentiles(N, fun(_) ->
        forward(Group, ?CLOCK, os:system_time(nanosecond), 1),
        receive {delay, Delay} -> Delay end
    end).

three_nodes() -> [node(), 'second@127.0.0.1', 'third@127.0.0.1'].

run(Sender, Receivers, Kind, Maps, N) ->
    Name = start_pubsub(Sender, Receivers),
    Users = lists:sublist(gonode_bench:maps(), Maps),
    Send = fun(Count) -> erpc:send_request(Sender, ?MODULE, broadcast, [Name, Kind, Users, Count]) end,
    Consume = fun(Count) -> on(Receivers, consume, [Name, Count]) end,
    batches(Send, Consume, N div 10 + 1),
    gonode_bench:timed(fun() -> batches(Send, Consume, N), N end).

%% Returns the name of a new PubSub, once the receivers have subscribed to it.
start_pubsub(Sender, Receivers) ->
    Name = <<"Bench", (integer_to_binary(erlang:unique_integer([positive])))/binary>>,
    on([Sender | Receivers], open, []),
    on(Receivers, subscribe, [Name]),
    lists:foreach(fun(Receiver) -> await_route(Sender, Receiver, Name) end, Receivers),
    Name.

%% Waits until broadcasts from Sender reach Receiver.
await_route(Sender, Receiver, Name) ->
    on([Sender], greet, [Name, Receiver]),
    case erpc:call(Receiver, ?MODULE, is_greeted, [Name]) of
        true -> ok;
        false -> await_route(Sender, Receiver, Name)
    end.

batches(_, _, 0) -> ok;
batches(Send, Consume, Left) ->
    Count = min(Left, ?BATCH),
    Request = Send(Count),
    Consume(Count),
    ok = erpc:receive_response(Request),
    batches(Send, Consume, Left - Count).

on(Nodes, Function, Args) ->
    lists:foreach(fun(Node) -> ok = erpc:call(Node, ?MODULE, Function, Args, 60000) end, Nodes).
