%% Calls a function for many nodes at once.
%%
%% Input:   Limit - the time for all calls together, in milliseconds
%% Defines: CallForEach
%% Cost:    Up to 64 processes at a time.

Deadline = erlang:monotonic_time(millisecond) + Limit,

AwaitCall = fun({Node, Call}) ->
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
    CallForEach(_, []) ->
        [];
    CallForEach(Function, Nodes) ->
        {Batch, Rest} = lists:split(min(64, length(Nodes)), Nodes),
        Calls = [{Node, erpc:send_request(node(), erlang, apply, [Function, [Node]])}
                 || Node <- Batch],
        lists:flatmap(AwaitCall, Calls) ++ CallForEach(Function, Rest)
end,
