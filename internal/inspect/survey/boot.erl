%% Waits until the node has finished its start command. init can't report that, because
%% init:notify_when_started/1 responds before the command runs.
%%
%% Input:   Window - how long to wait, in milliseconds
%% Uses:    await.erl - Await
%% Result:  The status of init, which is still starting after Window.
%% Cost:    One waiting process, which queries init 20 times a second.

put('$initial_call', {gonode, query, 0}),
Deadline = erlang:monotonic_time(millisecond) + Window,

Poll = fun Poll() ->
    {Status, _} = init:get_status(),
    case Status =:= starting andalso erlang:monotonic_time(millisecond) < Deadline of
        true ->
            Await(50, fun(Expired) -> receive Expired -> Expired end end),
            Poll();
        false ->
            Status
    end
end,
Poll().
