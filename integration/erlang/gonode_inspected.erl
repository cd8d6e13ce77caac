%% Applications and large amounts of data that inspection must neither disturb nor overlook.
-module(gonode_inspected).
-export([run/1, server/1, recursive/0, sibling/0, blocks_on_restart/0, blocks_once/1, run_pool/0, fill/0]).
-export([run_temporaries/0, pool/2, pool/3]).
-export([last_in_pool/0, start/2, stop/1, init/1, handle_call/3, handle_cast/2]).

%% Starts the application shop, whose top process is started by the given function.
-spec run({module(), atom(), list()}) -> ok | {error, term()}.
run(Start) ->
    ok = application:load({application, shop, [{mod, {?MODULE, Start}}]}),
    application:start(shop).

%% Starts a gen_server with a timeout, which traps exits as a supervisor does.
-spec server(atom()) -> {ok, pid()}.
server(Name) -> gen_server:start_link({local, Name}, ?MODULE, timeout, []).

%% Starts a process that traps exits, and waits at the end of a deep recursion.
-spec recursive() -> {ok, pid()}.
recursive() ->
    Caller = self(),
    Pid = spawn_link(fun() -> process_flag(trap_exit, true), descend(1000000, Caller) end),
    receive {waiting, Pid} -> {ok, Pid} end.

descend(0, Caller) ->
    Caller ! {waiting, self()},
    receive {'EXIT', Caller, _} -> [] end;
descend(Depth, Caller) ->
    [Depth | descend(Depth - 1, Caller)].

%% Starts a process that crashes together with all its siblings, twice a second.
-spec sibling() -> {ok, pid()}.
sibling() ->
    {ok, spawn_link(fun() ->
        timer:sleep(500 - erlang:system_time(millisecond) rem 500),
        exit(closed)
    end)}.

%% Starts a process that crashes at once. The restart waits until the process starting gets a message.
-spec blocks_on_restart() -> {ok, pid()} | {error, term()}.
blocks_on_restart() ->
    case put(started, true) of
        undefined -> {ok, spawn_link(erlang, exit, [closed])};
        true -> gen_server:start_link({local, starting}, ?MODULE, blocked, [])
    end.

%% Starts a process that keeps crashing. For the first restart, the supervisor takes the name workers, and
%% waits until it has Count messages.
-spec blocks_once(pos_integer()) -> {ok, pid()}.
blocks_once(Count) ->
    case get(phase) of
        undefined ->
            put(phase, started);
        started ->
            register(workers, self()),
            gonode_test:wait(fun() -> element(2, process_info(self(), message_queue_len)) >= Count end, 600000),
            put(phase, restarted);
        restarted ->
            ok
    end,
    gonode_crashes:crasher(50, closed).

%% Starts a pool in which one worker has been restarted. As soon as its restarts are being counted, all workers
%% exit, and the restart of the last one waits until the process named starting gets a message.
-spec run_pool() -> ok.
run_pool() ->
    Ids = [list_to_atom(integer_to_list(N)) || N <- lists:seq(1, 50)], % other ids would be counted as one child
    Workers = [#{id => Id, start => {gonode_crashes, crasher, [infinity, never]}} || Id <- Ids],
    Last = #{id => last, start => {?MODULE, last_in_pool, []}},
    ok = gonode_crashes:run(#{intensity => 1000, period => 600}, Workers ++ [Last]),
    Pool = whereis(workers),
    exit(hd(children(Pool)), kill),
    spawn(fun() ->
        gonode_test:wait(fun() -> has_debug_function(Pool) end, 600000),
        Children = children(Pool),
        erlang:suspend_process(Pool),
        lists:foreach(fun kill/1, Children)
    end),
    ok.

-spec last_in_pool() -> {ok, pid()} | {error, term()}.
last_in_pool() ->
    case whereis(workers) of
        undefined -> register(workers, self()), gonode_crashes:crasher(infinity, never);
        _ -> gen_server:start_link({local, starting}, ?MODULE, blocked, [])
    end.

%% Starts a simple_one_for_one supervisor with Count children.
-spec pool(supervisor:child_spec(), pos_integer()) -> {ok, pid()}.
pool(Child, Count) -> pool(Child, Count, 1).

-spec pool(supervisor:child_spec(), pos_integer(), non_neg_integer()) -> {ok, pid()}.
pool(Child, Count, Intensity) ->
    {ok, Pool} = gonode_crashes:supervisor(#{strategy => simple_one_for_one, intensity => Intensity}, [Child]),
    [{ok, _} = supervisor:start_child(Pool, []) || _ <- lists:seq(1, Count)],
    {ok, Pool}.

%% Starts a mailer, temporary tasks, and temporary connections that each have their own supervisor. The mailer keeps
%% restarting without a crash until restarts are being counted. Then the tasks and connections crash, and after that
%% the mailer keeps crashing.
-spec run_temporaries() -> ok.
run_temporaries() ->
    Worker = fun(Id) -> #{id => Id, modules => [Id], start => {gonode_crashes, crasher, [infinity, never]}} end,
    Connection = #{id => connection, type => supervisor,
                   start => {gonode_crashes, supervisor, [#{intensity => 0}, [Worker(reader)]]}},
    Pool = fun(Id, Child) ->
        #{id => Id, type => supervisor, start => {?MODULE, pool, [Child#{restart => temporary}, 5]}}
    end,
    Specs = [Worker(mailer), Pool(tasks, Worker(task)), Pool(connections, Connection)],
    ok = run({supervisor, start_link, [{local, top}, gonode_crashes, {#{intensity => 1000, period => 600}, Specs}]}),
    [Connections, _, Tasks] = children(top),
    Parents = [Tasks | children(Connections)],
    stop_mailer(shutdown),
    spawn(fun() ->
        IsCounting = fun() -> stop_mailer(shutdown), lists:all(fun has_debug_function/1, Parents) end,
        gonode_test:wait(IsCounting, 600000),
        lists:foreach(fun kill/1, lists:flatmap(fun children/1, Parents)),
        [stop_mailer(kill) || _ <- lists:seq(1, 100)]
    end),
    ok.

stop_mailer(Reason) ->
    timer:sleep(200),
    [_, Mailer, _] = children(top),
    exit(Mailer, Reason).

children(Supervisor) -> [Pid || {_, Pid, _, _} <- lists:sort(supervisor:which_children(Supervisor))].

has_debug_function(Pid) ->
    {status, _, _, [_Dictionary, _State, _Parent, Debug | _]} = sys:get_status(Pid),
    Debug =/= [].

kill(Pid) ->
    Ref = monitor(process, Pid),
    exit(Pid, kill),
    receive {'DOWN', Ref, _, _, _} -> ok end.

%% Starts many servers, and the process buffer, which has many binaries and monitors, and waits in a call.
-spec fill() -> ok.
fill() ->
    [{ok, Server} | _] = [gen_server:start(?MODULE, hibernate, []) || _ <- lists:seq(1, 60000)],
    Caller = self(),
    Buffer = spawn(fun() ->
        Binaries = [binary:copy(<<N:800>>) || N <- lists:seq(1, 500000)],
        [monitor(process, Server) || _ <- lists:seq(1, 700000)],
        garbage_collect(),
        Caller ! filled,
        {gen_server:call(Server, never, infinity), Binaries}
    end),
    register(buffer, Buffer),
    Buffer ! unread,
    receive filled -> ok end.

-spec start(term(), {module(), atom(), list()}) -> {ok, pid()}.
start(_, {Module, Function, Arguments}) -> apply(Module, Function, Arguments).

-spec stop(term()) -> ok.
stop(_) -> ok.

-spec init(timeout | hibernate | blocked) -> {ok, idle} | {ok, idle, timeout() | hibernate}.
init(timeout) ->
    process_flag(trap_exit, true),
    {ok, idle, 3600000};
init(hibernate) ->
    {ok, idle, hibernate};
init(blocked) ->
    receive _ -> {ok, idle} end.

-spec handle_call(term(), term(), State) -> {noreply, State}.
handle_call(_, _, State) -> {noreply, State}.

-spec handle_cast(term(), State) -> {noreply, State}.
handle_cast(_, State) -> {noreply, State}.
