%% Reads the kernel's settings that the nodes of a cluster should have in common.
%%
%% Defines: ConnectAll, Strict, TickTime
%% Cost:    One call to init. TickTime makes one to net_kernel.

ConnectAll =
    init:get_argument(connect_all) =/= {ok, [["false"]]}
        andalso application:get_env(kernel, connect_all) =/= {ok, false},

Strict = case application:get_env(kernel, prevent_overlapping_partitions) of
    {ok, PreventsPartitions} -> PreventsPartitions =:= true;
    undefined -> list_to_integer(erlang:system_info(otp_release)) >= 25
end,

%% Returns seconds, or ignored if the node isn't distributed. This is a function because net_kernel
%% may be busy.
TickTime = fun() ->
    case net_kernel:get_net_ticktime() of
        {ongoing_change_to, Seconds} -> Seconds;
        Current -> Current
    end
end,
