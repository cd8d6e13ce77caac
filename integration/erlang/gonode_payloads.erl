%% Processes that keep sending large requests to a service that echoes them.
-module(gonode_payloads).
-export([send/3, fill/1]).

-type outcome() :: ok | {refused | gone, term()}.

%% Runs one caller for each size, and counts the outcomes of their calls by size.
-spec send({atom(), node()}, [pos_integer()], non_neg_integer()) -> #{{pos_integer(), outcome()} => pos_integer()}.
send(Service, Sizes, Milliseconds) ->
    End = erlang:monotonic_time(millisecond) + Milliseconds,
    Callers = [spawn_monitor(fun() -> calls(Service, binary:copy(<<1>>, Size), End, #{}) end) || Size <- Sizes],
    lists:foldl(fun collect/2, #{}, Callers).

%% Fills the mailboxes of the payloads program, and opens streams until it refuses one. Nobody reads either of them.
-spec fill(node()) -> {error, term()}.
fill(Node) ->
    Row = binary:copy(<<1>>, 4000),
    Mailboxes = [list_to_atom("unread" ++ integer_to_list(N)) || N <- lists:seq(1, 8)],
    _ = [{Mailbox, Node} ! Row || _ <- lists:seq(1, 2500), Mailbox <- Mailboxes],
    Caller = self(),
    Owner = spawn(fun() ->
        Caller ! {self(), open_streams(Node)},
        timer:sleep(infinity) % a stream closes when the process that opened it exits
    end),
    receive {Owner, Refusal} -> Refusal end.

open_streams(Node) ->
    case gen_server:call({frames, Node}, {render, 60000, <<1>>}, 60000) of
        {ok, _} -> open_streams(Node);
        Refusal -> Refusal
    end.

calls(Service, Payload, End, Before) ->
    Counts = add({byte_size(Payload), call(Service, Payload)}, 1, Before),
    case erlang:monotonic_time(millisecond) < End of
        true -> calls(Service, Payload, End, Counts);
        false -> exit({counts, Counts})
    end.

call(Service, Payload) ->
    try gen_server:call(Service, Payload, 60000) of
        {ok, Payload} -> ok;
        {error, Reason} -> {refused, Reason}
    catch
        exit:{Reason, _} -> {gone, Reason}
    end.

collect({_, Monitor}, Total) ->
    receive
        {'DOWN', Monitor, _, _, Reason} ->
            {counts, Counts} = Reason,
            maps:fold(fun add/3, Total, Counts)
    end.

add(Key, N, Counts) ->
    maps:update_with(Key, fun(Sum) -> Sum + N end, N, Counts).
