%% erlc examples/worker/worker.erl && erl -name shop@127.0.0.1
%% 1> worker:start_link('worker@127.0.0.1', self(), 5).
-module(worker).
-behaviour(supervisor).
-export([start_link/3, init/1, start_worker/3]).

start_link(Node, Report, Rounds) -> supervisor:start_link({local, ?MODULE}, ?MODULE, [Node, Report, Rounds]).

init(Args) -> {ok, {#{intensity => 3, period => 1}, [#{id => worker, start => {?MODULE, start_worker, Args}}]}}.

%% A local process acts as the supervisor's child on behalf of the Go function. They are linked, so they exit together.
start_worker(Node, Report, Rounds) ->
    {ok, proc_lib:spawn_link(fun() ->
        process_flag(trap_exit, true),
        spawn_link(Node, worker, run, [Report, Rounds]),
        receive {'EXIT', _, Reason} -> exit(Reason) end
    end)}.
