%% A gen_server, and the scenarios that comparison_test.go runs against it and against its equivalents in Go. Each scenario
%% gets the server's address and a third node, and returns what it has observed. OTP 23 to 29.
-module(gonode_comparison).
-behaviour(gen_server).
-export([start/1, run/3]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

%%% The server. It traps exits.

-spec start(atom()) -> ok.
start(Name) ->
    {ok, _} = gen_server:start({local, Name}, ?MODULE, [], []),
    ok.

-spec init([]) -> {ok, []}.
init([]) ->
    process_flag(trap_exit, true),
    {ok, []}.

-spec handle_call({atom(), term()}, term(), []) -> {reply, {ok, term()}, []}.
handle_call(Request, _From, State) -> {reply, {ok, perform(Request)}, State}.

-spec handle_cast({atom(), term()}, []) -> {noreply, []}.
handle_cast(Request, State) ->
    perform(Request),
    {noreply, State}.

-spec handle_info(term(), []) -> {noreply, []}.
handle_info(_Message, State) -> {noreply, State}.

perform({echo, Value}) -> Value;
perform({self, _}) -> self();
perform({write, Pid}) -> timer:sleep(2), Pid ! written;
perform({ask, Pid}) -> gen_server:call(Pid, question, infinity);
perform({reenter, Pid}) -> Pid ! {reentered, call_self()};
perform({crash, _}) -> error(crash).

%% The call exits with calling_self, or with timeout on OTP 23.
call_self() ->
    try gen_server:call(self(), {echo, 1}, 100) of
        _ -> answered
    catch
        exit:_ -> failed
    end.

%%% The scenarios.

-spec run(atom(), {atom(), node()}, node()) -> term().
run(call, Server, _) ->
    call(Server, {echo, 1});
run(forwarded_call, Server, Third) ->
    Router = spawn(Third, fun() -> receive Call -> Server ! Call end, idle() end),
    call(Router, {echo, 1});
run(forwarded_system_message, Server, Third) ->
    Router = spawn(Third, fun() -> receive Request -> Server ! Request end, idle() end),
    element(1, sys:get_status(Router, 60000));
run(delegated_reply, Server, Third) ->
    Delegate = fun() ->
        receive {'$gen_call', From, question} -> spawn(Third, gen_server, reply, [From, answer]) end,
        idle()
    end,
    call(Server, {ask, spawn(Delegate)});
run(call_after_casts, Server, _) ->
    writes_before(Server, fun() -> call(Server, {echo, 1}) end);
run(stop_after_casts, Server, _) ->
    writes_before(Server, fun() -> gen_server:stop(Server, normal, 60000) end);
run(get_state_after_casts, Server, _) ->
    writes_before(Server, fun() -> sys:get_state(Server, 60000) end);
run(get_status_after_cast, Server, _) ->
    first_response(Server, get_status);
run(terminate_after_cast, Server, _) ->
    first_response(Server, {terminate, normal});
run(stop_from_third_node, Server, Third) ->
    Ref = watch(pid(Server)),
    ok = erpc:call(Third, gen_server, stop, [Server, {shutdown, done}, 60000]),
    gonode_test:down(Ref);
run(cast_calls_server, Server, _) ->
    gen_server:cast(Server, {reenter, self()}),
    receive {reentered, Outcome} -> Outcome end;
run(linked_process_exits, Server, Third) ->
    Pid = pid(Server),
    {_, Ref} = spawn_monitor(Third, fun() -> link(Pid), call(Pid, {echo, 1}), exit(gone) end),
    gone = gonode_test:down(Ref),
    outcome(fun() -> call(Pid, {echo, 1}) end);
run(kill, Server, Third) ->
    Pid = pid(Server),
    Ref = watch(Pid),
    erpc:call(Third, erlang, exit, [Pid, kill]),
    gonode_test:down(Ref);
run(crash, Server, _) ->
    Pid = pid(Server),
    [outcome(fun() -> call(Pid, Request) end) || Request <- [{crash, 1}, {echo, 1}]];
run(suspend, Server, _) ->
    sys:suspend(Server, 60000).

call(Server, Request) ->
    {ok, Reply} = gen_server:call(Server, Request, 60000),
    Reply.

pid(Server) -> call(Server, {self, 1}).

%% Returns once the monitor has arrived, so that a signal from another node can't overtake it.
watch(Pid) ->
    Ref = monitor(process, Pid),
    call(Pid, {echo, 1}),
    Ref.

idle() -> timer:sleep(infinity).

outcome(Call) ->
    try Call() of
        _ -> answered
    catch
        exit:{Reason, _} when Reason =/= timeout -> failed
    end.

%% Casts 20 writes, and returns how many of them the server has handled when Action returns.
writes_before(Server, Action) ->
    [gen_server:cast(Server, {write, self()}) || _ <- lists:seq(1, 20)],
    Action(),
    count_writes(0).

count_writes(Count) ->
    receive written -> count_writes(Count + 1) after 0 -> Count end.

%% Queues a write and a system message while the server is busy, and returns which of them it responds to first.
first_response({_, Node} = Server, Command) ->
    gen_server:cast(Server, {ask, self()}),
    From = receive {'$gen_call', Caller, question} -> Caller end,
    gen_server:cast(Server, {write, self()}),
    Tag = make_ref(),
    Server ! {system, {self(), Tag}, Command},
    pong = net_adm:ping(Node), % both have arrived
    gen_server:reply(From, answer),
    receive
        written -> write;
        {Tag, _} -> system_message
    end.
