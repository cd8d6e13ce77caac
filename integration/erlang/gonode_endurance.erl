%% The Erlang side of endurance_test.go. Each node sends streams of numbered signals to others. OTP 25 to 29.
%%
%% A stream's sender sends {hello, Pid, Id} to the process endurance on another node. That starts a receiver, which
%% links to the sender, monitors it and replies {go, Pid, Alias}. The sender then sends {J, payload(J)} for J = 0 to 99,
%% cycling through all kinds of signals, and exits normally. The receiver prints what it gets, in the format that
%% endurance_record_test.go describes.
-module(gonode_endurance).
-export([start/1, pass/2]).

%% start(Nodes): starts the process endurance, and sends one stream after the other to each of Nodes.
start(Nodes) ->
    true = register(endurance, spawn(fun greet/0)),
    [spawn(fun() -> send_streams(Node) end) || Node <- Nodes],
    ok.

%% pass(Pid, Signal): forwards a signal. Other nodes call and spawn this function.
pass(Pid, Signal) -> Pid ! Signal, ok.

payload(J) when J rem 25 =:= 24 -> #{J => binary:copy(<<J>>, 300000)};
payload(J) -> #{J => binary:copy(<<J>>, J)}.

send_streams(Node) ->
    {_, Ref} = spawn_monitor(fun() -> send_stream(Node) end),
    receive {'DOWN', Ref, _, _, _} -> timer:sleep(100) end,
    send_streams(Node).

send_stream(Node) ->
    Ref = monitor(process, {endurance, Node}),
    {endurance, Node} ! {hello, self(), iolist_to_binary(io_lib:format("~s/~b", [node(), erlang:system_time()]))},
    receive
        {go, Pid, Alias} ->
            [begin ok = send(J rem 7, {J, payload(J)}, Pid, Alias), timer:sleep(5) end || J <- lists:seq(0, 99)];
        {'DOWN', Ref, _, _, _} -> ok
    end.

send(0, Signal, Pid, _) -> Pid ! Signal, ok;
send(1, Signal, Pid, Alias) -> alias_or(Pid, Alias) ! Signal, ok;
send(2, Signal, Pid, _) -> gen_server:cast(Pid, Signal);
send(3, Signal, Pid, _) -> exit(Pid, Signal), ok;
send(4, Signal, Pid, _) -> gen_server:call(Pid, Signal, infinity); % synchronous, so that pass/2 can't overtake earlier signals
send(5, Signal, Pid, _) -> rpc:call(node(Pid), ?MODULE, pass, [Pid, Signal]);
send(6, Signal, Pid, _) ->
    {_, Ref} = spawn_monitor(node(Pid), ?MODULE, pass, [Pid, Signal]),
    receive {'DOWN', Ref, _, _, normal} -> ok; {'DOWN', Ref, _, _, Reason} -> Reason end.

greet() ->
    receive {hello, Sender, Id} -> spawn(fun() -> receive_stream(Sender, Id) end) end,
    greet().

receive_stream(Sender, Id) ->
    process_flag(trap_exit, true),
    link(Sender),
    monitor(process, Sender),
    Sender ! {go, self(), own_alias()},
    receiving(Id).

%% Before OTP 24, there are no aliases, so pids are used instead.
own_alias() -> case aliases() of true -> apply(erlang, alias, []); false -> self() end.

alias_or(Pid, Alias) -> case aliases() of true -> Alias; false -> Pid end.

aliases() -> erlang:function_exported(erlang, alias, 0).

receiving(Id) ->
    receive
        {'$gen_cast', Signal} -> print(Id, Signal);
        {'$gen_call', From, Signal} -> print(Id, Signal), gen_server:reply(From, ok);
        {'EXIT', _, Signal} -> print(Id, Signal);
        {'DOWN', _, _, _, Reason} -> print(Id, Reason);
        Signal -> print(Id, Signal)
    after 20000 -> exit(normal) % keep listening long after the end, to catch late signals
    end,
    receiving(Id).

print(Id, {J, Payload}) when is_integer(J) ->
    Verb = case payload(J) of Payload -> "got"; _ -> "garbled" end,
    io:format("~s ~s ~b~n", [Verb, Id, J]);
print(Id, Reason) -> io:format("end ~s ~0p~n", [Id, Reason]).
