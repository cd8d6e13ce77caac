%% Applications that stop in the same order as those of RabbitMQ, and functions that follow gonode's watcher (watch.erl).
-module(gonode_stopping).
-export([run/0, run_plugin/0, watcher/1, await_next_watcher/1, await_ending_watcher/0, spin/1]).
-export([start/2, prep_stop/1, stop/1, init/1]).

%% run() starts four permanent applications, whose supervisors have the same names. The last one to stop takes a second,
%% which lets the watcher reply on a busy machine.
-spec run() -> ok.
run() -> lists:foreach(fun run/1, [{library, 1000}, {listeners, 0}, {broker, 0}, {plugin, 0}]).

%% run_plugin() starts only one application, which stops at once.
-spec run_plugin() -> ok.
run_plugin() -> run({plugin, 0}).

run({App, _StopTime} = Argument) ->
    ok = application:load({application, App, [{mod, {?MODULE, Argument}}]}),
    ok = application:start(App, permanent).

%% watcher(App) waits until a watcher's helper has joined the application, and returns the watcher.
-spec watcher(atom()) -> pid().
watcher(App) ->
    Master = application_controller:get_master(App),
    Find = fun() -> [W || P <- processes(), is_query(P), process_info(P, group_leader) =:= {group_leader, Master},
                          {monitors, [{process, W}]} <- [process_info(P, monitors)]] end,
    true = gonode_test:wait(fun() -> Find() =/= [] end),
    hd(Find()).

%% await_next_watcher(Old) waits until another watcher has replaced Old, and returns it.
-spec await_next_watcher(pid()) -> pid().
await_next_watcher(Old) ->
    Find = fun() -> [P || P <- element(2, process_info(whereis(kernel_safe_sup), monitored_by)), P =/= Old, is_query(P)] end,
    true = gonode_test:wait(fun() -> Find() =/= [] end),
    hd(Find()).

%% await_ending_watcher() waits until ending.erl is running.
-spec await_ending_watcher() -> true.
await_ending_watcher() ->
    true = gonode_test:wait(fun() -> lists:any(fun is_query/1, element(2, process_info(whereis(kernel_refc), monitored_by))) end).

%% spin(Count) starts processes that keep the node busy until it exits.
-spec spin(pos_integer()) -> ok.
spin(Count) -> lists:foreach(fun(_) -> spawn(fun Spin() -> erlang:monotonic_time(), Spin() end) end, lists:seq(1, Count)).

is_query(P) -> is_pid(P) andalso node(P) =:= node() andalso proc_lib:translate_initial_call(P) =:= {gonode, query, 0}.

-spec start(normal, {atom(), timeout()}) -> {ok, pid(), timeout()}.
start(_, {App, StopTime}) ->
    {ok, Pid} = supervisor:start_link({local, App}, ?MODULE, []),
    {ok, Pid, StopTime}.

-spec prep_stop(timeout()) -> ok.
prep_stop(StopTime) -> timer:sleep(StopTime).

-spec stop(ok) -> ok.
stop(_) -> ok.

-spec init([]) -> {ok, {supervisor:sup_flags(), []}}.
init([]) -> {ok, {#{}, []}}.
