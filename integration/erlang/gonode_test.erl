%% The Erlang side of the integration tests: the loop through which the Go harness (package beam) evaluates expressions
%% on a node, and helpers for those expressions. The harness compiles it with each release's own erlc. OTP 23 to 29.
-module(gonode_test).
-export([main/0, evaluate/2]).
-export([wait/2, wait/1, dist_port/0]).
-export([recorder/1, record/2, recorded/1, await/3, await_match/3, clear/1, stop/1]).
-export([subscriber/2, subscriber/3]).
-export([record_downs/0, downs/0, unknown_names/0, poller/1, stamp/1, stamp/2, await_stamp/0, await_nodes/1]).
-export([echo/1]).
-export([evaluator/1, run/2, down/1, exited/1]).
-behaviour(gen_server).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

%%% The control connection. It uses plain TCP, because the distribution is being tested and standard output is needed
%%% for the node's log.

%% main() is called by erl -run. It connects to the harness, and halts the node when that connection closes, so that no
%% node outlives the test that started it.
main() ->
    Port = list_to_integer(os:getenv("GONODE_TEST_PORT")),
    Token = list_to_binary(os:getenv("GONODE_TEST_TOKEN")),
    spawn(fun() ->
        case gen_tcp:connect({127, 0, 0, 1}, Port, [binary, {packet, 4}, {active, true}, {nodelay, true}]) of
            {ok, Socket} ->
                ok = gen_tcp:send(Socket, Token),
                control(Socket, #{});
            {error, _} ->
                erlang:halt(1)
        end
    end).

%% Each request is evaluated in its own process, which then exits normally. Running maps those pids to request IDs.
control(Socket, Running) ->
    receive
        {tcp, Socket, <<Id:64, Kind, Text/binary>>} ->
            Control = self(),
            {Pid, _} = spawn_monitor(fun() -> Control ! {answer, self(), evaluate(Kind, Text)} end),
            control(Socket, Running#{Pid => Id});
        {answer, Pid, Answer} ->
            control(Socket, answer(Socket, Pid, Answer, Running));
        {'DOWN', _, process, Pid, Reason} ->
            Answer = [$e, text("the evaluating process was ended: ~0tp", [Reason])],
            control(Socket, answer(Socket, Pid, Answer, Running));
        {tcp_closed, Socket} ->
            erlang:halt(0);
        {tcp_error, Socket, _} ->
            erlang:halt(1)
    end.

%% answer(...): sends the response, at most once for each request, and returns the requests that are still running.
answer(Socket, Pid, Answer, Running) ->
    case maps:take(Pid, Running) of
        {Id, Rest} -> _ = gen_tcp:send(Socket, [<<Id:64>> | Answer]), Rest;
        error -> Running
    end.

%% evaluate(Kind, Text): Text is UTF-8 Erlang source, with expressions separated by commas. If Kind is $p, the value is
%% printed with ~0tp. If it is $b, the value is encoded in the external term format. The response starts with Kind, or
%% with $e followed by an error message.
evaluate(Kind, Text) ->
    try {Kind, expressions(Text)} of
        {$p, Value} -> [$p, text("~0tp", [Value])];
        {$b, Value} -> [$b, term_to_binary(Value)]
    catch
        throw:{syntax, Why} -> [$e, unicode:characters_to_binary(Why)];
        Class:Reason:Stack ->
            [$e, text("~p: ~0tp~n~tp", [Class, Reason, Stack])]
    end.

text(Format, Args) -> unicode:characters_to_binary(io_lib:format(Format, Args)).

expressions(Text) ->
    Source = unicode:characters_to_list(Text),
    Tokens = case erl_scan:string(Source) of
        {ok, T, _} -> T;
        {error, Bad, _} -> throw({syntax, complaint(Bad)})
    end,
    case erl_parse:parse_exprs(dotted(Tokens)) of
        {ok, Exprs} ->
            {value, Value, _} = erl_eval:exprs(Exprs, erl_eval:new_bindings()),
            Value;
        {error, Wrong} ->
            throw({syntax, complaint(Wrong)})
    end.

dotted(Tokens) ->
    case lists:reverse(Tokens) of
        [{dot, _} | _] -> Tokens;
        Reversed -> lists:reverse([{dot, 1} | Reversed])
    end.

complaint({Where, Module, Why}) ->
    io_lib:format("syntax error at ~0p: ~ts", [Where, Module:format_error(Why)]).

%%% Waiting.

%% wait(F, Ms): returns true as soon as F() does, or false after Ms milliseconds. An exception in F counts as false.
wait(F, Ms) -> wait_until(F, erlang:monotonic_time(millisecond) + Ms, 2).

wait(F) -> wait(F, 30000).

wait_until(F, End, Pause) ->
    case try F() catch _:_ -> false end of
        true -> true;
        _ ->
            case erlang:monotonic_time(millisecond) >= End of
                true -> false;
                false -> timer:sleep(Pause), wait_until(F, End, min(Pause + 1, 50))
            end
    end.

%% dist_port(): the port on which this node listens for other nodes, or 0 if it doesn't listen. The port comes from
%% net_kernel, so this works without epmd.
dist_port() ->
    try ports_in(sys:get_state(net_kernel)) of
        [Port | _] -> Port;
        [] -> 0
    catch
        exit:_ -> 0
    end.

%% Searches a term for the record {net_address, {Ip, Port}, Host, tcp, inet}, at any depth.
ports_in({net_address, {_, Port}, _, _, _}) when is_integer(Port) -> [Port];
ports_in(T) when is_tuple(T) -> ports_in(tuple_to_list(T));
ports_in([H | T]) -> ports_in(H) ++ ports_in(T);
ports_in(_) -> [].

%%% Recorders: registered processes that keep every message they get.

%% recorder(Name): starts a recorder, registered as Name, and returns its pid.
recorder(Name) ->
    Caller = self(),
    Pid = spawn(fun() ->
        true = register(Name, self()),
        Caller ! {self(), ready},
        recording([])
    end),
    Monitor = monitor(process, Pid),
    receive
        {Pid, ready} -> demonitor(Monitor, [flush]), Pid;
        {'DOWN', Monitor, process, Pid, Why} -> error({recorder, Name, Why})
    end.

%% recorded(Name): the messages so far, oldest first.
recorded(Name) -> ask(Name, read).

%% clear(Name): forgets what was recorded.
clear(Name) -> ask(Name, clear).

%% stop(Name): stops the recorder and frees the name.
stop(Name) -> ask(Name, stop).

%% record(Name, F): runs F() inside the recorder, so that the results of its monitors and links are recorded.
record(Name, F) -> ask(Name, {run, F}).

%% await(Name, N, Ms): the messages, once there are N of them; {timeout, Messages} after Ms milliseconds.
await(Name, N, Ms) -> await_match(Name, fun(All) -> length(All) >= N end, Ms).

%% await_match(Name, F, Ms): the messages, once F(Messages) is true.
await_match(Name, F, Ms) ->
    case wait(fun() -> F(recorded(Name)) end, Ms) of
        true -> recorded(Name);
        false -> {timeout, recorded(Name)}
    end.

ask(Name, Question) ->
    Pid = whereis(Name),
    Monitor = monitor(process, Pid),
    Pid ! {'$recorder', self(), Monitor, Question},
    receive
        {Monitor, Answer} -> demonitor(Monitor, [flush]), Answer;
        {'DOWN', Monitor, process, _, Why} -> error({recorder, Name, Why})
    end.

recording(Seen) ->
    receive
        {'$recorder', From, Tag, read} -> From ! {Tag, lists:reverse(Seen)}, recording(Seen);
        {'$recorder', From, Tag, clear} -> From ! {Tag, ok}, recording([]);
        {'$recorder', From, Tag, {run, F}} -> From ! {Tag, try F() catch _:Why -> {'EXIT', Why} end}, recording(Seen);
        {'$recorder', From, Tag, stop} -> unregister(own_name()), From ! {Tag, ok};
        Message -> recording([Message | Seen])
    end.

own_name() ->
    {registered_name, Name} = process_info(self(), registered_name),
    Name.

%% record_downs(): starts recording nodedown messages. downs(): returns the nodes that have gone down since.
%% The recorder also gets a global name for unknown_names/0. The name is its pid, which never conflicts.
record_downs() ->
    Pid = recorder(downs),
    yes = global:register_name(Pid, Pid),
    record(downs, fun() -> net_kernel:monitor_nodes(true) end).

downs() -> [Node || {nodedown, Node} <- recorded(downs)].

%% unknown_names(): returns the nodes, among this one and its peers, whose name from record_downs/0 is unknown here.
-spec unknown_names() -> [node()].
unknown_names() ->
    {Recorders, _} = rpc:multicall(erlang, whereis, [downs]),
    [node(Pid) || Pid <- Recorders, is_pid(Pid), global:whereis_name(Pid) =/= Pid].

%% await_nodes(N): returns true as soon as this node has N peers. It waits for events, because polling 100 nodes would
%% take longer than the process that is being measured.
await_nodes(N) ->
    ok = net_kernel:monitor_nodes(true),
    await_node_events(N).

await_node_events(N) ->
    length(nodes()) =:= N orelse receive {_, _} -> await_node_events(N) end.

%% poller(Nodes): connects this node to Nodes every 5 seconds, as libcluster does with the nodes that it discovers.
%% The first pause is random, because real nodes don't start at the same moment.
poller(Nodes) ->
    Loop = fun Loop(Pause) ->
        [net_kernel:connect_node(Node) || Node <- Nodes -- [node() | nodes()]],
        timer:sleep(Pause),
        Loop(5000)
    end,
    spawn(fun() -> Loop(rand:uniform(5000)) end).

%% stamp(Event): starts a process that notes when it receives Event from net_kernel, or from whatever Subscribe subscribes it to.
-spec stamp(term()) -> ok.
stamp(Event) -> stamp(Event, fun() -> net_kernel:monitor_nodes(true) end).

-spec stamp(term(), fun(() -> ok)) -> ok.
stamp(Event, Subscribe) ->
    Caller = self(),
    Pid = spawn_link(fun() ->
        register(stamp, self()),
        Caller ! {self(), Subscribe()},
        Time = receive Event -> os:system_time(millisecond) end,
        receive {read, From} -> unregister(stamp), From ! {stamp, Time} end
    end),
    receive {Pid, Result} -> ok = Result end.

%% await_stamp(): waits for that event, and returns its time in milliseconds.
-spec await_stamp() -> integer().
await_stamp() ->
    stamp ! {read, self()},
    receive {stamp, Time} -> Time end.

%%% Helpers for processes and exit reasons.

%% evaluator(Name): starts a process, registered as Name, in which run/2 runs functions.
evaluator(Name) ->
    Pid = spawn(fun Loop() ->
        receive {'$run', From, Tag, F} -> From ! {Tag, try F() catch C:R -> {C, R} end}, Loop() end
    end),
    true = register(Name, Pid),
    Pid.

%% run(Name, F): runs F() in the evaluator called Name, and returns the result.
run(Name, F) ->
    Tag = make_ref(),
    Name ! {'$run', self(), Tag, F},
    receive {Tag, Value} -> Value end.

%% down(Ref): waits for a monitor's DOWN message, and returns its reason.
down(Ref) -> receive {'DOWN', Ref, _, _, Reason} -> Reason after 30000 -> timeout end.

%% exited(Pid): waits for an EXIT message from Pid, and returns its reason. The caller must trap exits.
exited(Pid) -> receive {'EXIT', Pid, Reason} -> Reason after 30000 -> timeout end.

%%% Subscribers to a Go node's events.

%% subscriber(Name, Server): a recorder that has subscribed to the event server Server, {Registered, Node}.
subscriber(Name, Server) -> subscriber(Name, Server, []).

%% subscriber(Name, Server, Options): the same, with options (info, replay). Returns the server's reply.
subscriber(Name, Server, Options) ->
    _ = recorder(Name),
    record(Name, fun() -> gen_server:call(Server, {subscribe, self(), Options}, 5000) end).

%%% A gen_server to be called from Go.

%% echo(Name): starts the server, registered as Name. It replies to most calls with the request itself. {sleep, Ms}
%% replies after a delay, and seen returns the casts and messages received. crash and {exit, R} stop the server, as does
%% the cast {exit, R}.
echo(Name) ->
    {ok, Pid} = gen_server:start({local, Name}, ?MODULE, [], []),
    Pid.

init([]) -> {ok, []}.

handle_call(seen, _From, Seen) -> {reply, lists:reverse(Seen), Seen};
handle_call({sleep, Ms}, _From, Seen) -> timer:sleep(Ms), {reply, slept, Seen};
handle_call(never, _From, Seen) -> {noreply, Seen};
handle_call(crash, _From, _Seen) -> error(crash);
handle_call({exit, Reason}, _From, Seen) -> {stop, Reason, Seen};
handle_call(Request, _From, Seen) -> {reply, Request, Seen}.

handle_cast({exit, Reason}, Seen) -> {stop, Reason, Seen};
handle_cast(Message, Seen) -> {noreply, [{cast, Message} | Seen]}.

handle_info(Message, Seen) -> {noreply, [{info, Message} | Seen]}.
