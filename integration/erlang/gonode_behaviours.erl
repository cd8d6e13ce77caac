%% Idle processes of OTP's behaviours.
-module(gonode_behaviours).
-export([start_idle/1, enter_loop/2, callback_mode/0]).

%% Starts Count idle and Count hibernating processes of each behaviour.
-spec start_idle(pos_integer()) -> ok.
start_idle(Count) ->
    Pids = [start(Behaviour, [{hibernate_after, After}])
            || Behaviour <- [gen_server, gen_statem, gen_fsm, gen_event],
               After <- [infinity, 0],
               _ <- lists:seq(1, Count)],
    lists:foreach(fun sys:get_state/1, Pids).

start(gen_event, Options) ->
    {ok, Pid} = gen_event:start(Options),
    Pid;
start(Behaviour, Options) ->
    proc_lib:spawn(?MODULE, enter_loop, [Behaviour, Options]).

%% This function stays on the stack, as it does in a TLS connection, so the loop isn't the outermost function.
-spec enter_loop(module(), list()) -> no_return().
enter_loop(Behaviour, Options) ->
    State = case Behaviour of
        gen_server -> [data];
        _ -> [idle, data]
    end,
    exit(apply(Behaviour, enter_loop, [?MODULE, Options | State])).

-spec callback_mode() -> state_functions.
callback_mode() -> state_functions.
