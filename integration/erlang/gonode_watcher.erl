%% Runs internal/cluster/ask/watch.erl while a hidden node keeps connecting, as health checks do.
-module(gonode_watcher).
-export([exit_reason/3]).

%% Runs Watch on behalf of b@127.0.0.1, with a time limit in milliseconds, and returns the reason with which it exits.
-spec exit_reason(fun((node(), pos_integer(), non_neg_integer()) -> map()), pos_integer(), stay | disconnect) -> term().
exit_reason(Watch, Limit, Action) ->
    Owner = 'b@127.0.0.1',
    true = net_kernel:hidden_connect_node(Owner),
    Checks = spawn(fun() -> keep_visiting('c@127.0.0.1') end),
    #{version := Version} = Watch(Owner, Limit, 0),
    {Pid, Monitor} = spawn_monitor(fun() -> Watch(Owner, Limit, Version) end),
    case Action of
        stay ->
            ok;
        disconnect ->
            gonode_test:wait(fun() -> process_info(Pid, status) =:= {status, waiting} end),
            erlang:disconnect_node(Owner)
    end,
    Reason = gonode_test:down(Monitor),
    exit(Checks, kill),
    Reason.

keep_visiting(Node) ->
    true = net_kernel:hidden_connect_node(Node),
    true = erlang:disconnect_node(Node),
    timer:sleep(100),
    keep_visiting(Node).
