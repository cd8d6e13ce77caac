%% Calls a function for 64 items at a time. If a call raises an exception, so does FlatMap,
%% because a crash must not pass for a node that isn't running.
%%
%% Defines: FlatMap
%% Cost:    One process for each call.

FlatMap = fun
    FlatMap(_Function, []) ->
        [];
    FlatMap(Function, Items) ->
        {Batch, Rest} = lists:split(min(64, length(Items)), Items),
        Calls = [erpc:send_request(node(), erlang, apply, [Function, [Item]]) || Item <- Batch],
        lists:flatmap(fun erpc:receive_response/1, Calls) ++ FlatMap(Function, Rest)
end,
