%% Applications and large amounts of data that inspection must neither disturb nor overlook.
-module(gonode_inspected).
-export([run/1, server/1, recursive/0, sibling/0, blocks_on_restart/0, blocks_once/0, fill/0]).
-export([start/2, stop/1, init/1, handle_call/3, handle_cast/2]).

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

%% Starts a process that keeps crashing. The first restart lasts until the supervisor has two messages.
-spec blocks_once() -> {ok, pid()}.
blocks_once() ->
    case get(phase) of
        undefined ->
            put(phase, started);
        started ->
            gonode_test:wait(fun() -> element(2, process_info(self(), message_queue_len)) >= 2 end, 600000),
            put(phase, restarted);
        restarted ->
            ok
    end,
    gonode_crashes:crasher(50, closed).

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
