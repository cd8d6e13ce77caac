%% Calls a function for many nodes at once.
%%
%% Input:   Limit - the time for all calls together, in milliseconds
%% Defines: NewDeadline, CallForEach
%% Cost:    Up to 64 processes at a time.

NewDeadline = fun() -> erlang:monotonic_time(millisecond) + Limit end,

AwaitCall = fun({Node, Call}, Deadline) ->
    TimeLeft = max(0, Deadline - erlang:monotonic_time(millisecond)),
    try
        [{Node, erpc:receive_response(Call, TimeLeft)}]
    catch
        _:_ -> []
    end
end,

%% Returns {Node, Function(Node)} pairs, and omits the nodes that miss the deadline. Their calls
%% keep running.
CallForEach = fun
    CallForEach(_, [], _) ->
        [];
    CallForEach(Function, Nodes, Deadline) ->
        {Batch, Rest} = lists:split(min(64, length(Nodes)), Nodes),
        Calls = [{Node, erpc:send_request(node(), erlang, apply, [Function, [Node]])}
                 || Node <- Batch],
        Results = lists:append([AwaitCall(Call, Deadline) || Call <- Calls]),
        Results ++ CallForEach(Function, Rest, Deadline)
end,
