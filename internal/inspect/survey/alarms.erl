%% The query for the alarms of OTP, RabbitMQ and EMQX.
%%
%% Uses:    print.erl - Print
%% Uses:    runin.erl - RunIn
%% Uses:    applications.erl - IsRunning
%% Defines: Alarms
%% Cost:    A few calls to the alarm handlers.

Reports = fun(From, All) ->
    [#{from => From, name => Print(Id), about => Print(About)}
     || {Id, About} <- lists:sublist(All, 20)]
end,

HasDefaultAlarmHandler = fun() ->
    try lists:member(alarm_handler, gen_event:which_handlers(alarm_handler)) catch _:_ -> false end
end,

AlarmsInDictionary = fun(Monitor) ->
    Pid = whereis(Monitor),
    case is_pid(Pid) andalso process_info(Pid, dictionary) of
        {dictionary, Entries} -> [{Id, []} || {Id, set} <- Entries];
        _ -> []
    end
end,

%% ejabberd and other servers replace OTP's alarm handler, but os_mon also records its alarms in the
%% dictionaries of its processes.
OTPReports = fun() ->
    From = <<"Erlang/OTP">>,
    case HasDefaultAlarmHandler() of
        true ->
            Read = fun({alarm_handler, _, Set}) -> Reports(From, Set) end,
            {ok, Found} = RunIn(alarm_handler, Read, infinity),
            Found;
        false ->
            Reports(From, lists:flatmap(AlarmsInDictionary, [disksup, memsup]))
    end
end,

EMQXAlarms = fun() ->
    case IsRunning(emqx) of
        true -> [{Id, Text} || #{name := Id, message := Text} <- emqx_alarm:get_alarms(activated)];
        false -> []
    end
end,

RabbitAlarms = fun() ->
    case IsRunning(rabbit) of
        true -> rabbit_alarm:get_alarms();
        false -> []
    end
end,

IsResourceLimit = fun
    ({{resource_limit, _, _}, _}) -> true;
    (_) -> false
end,

Alarms = fun() ->
    OfOTP = OTPReports(),
    OfEMQX = Reports(<<"EMQX">>, EMQXAlarms()),
    {Limits, Others} = lists:partition(IsResourceLimit, RabbitAlarms()),
    #{alarms => [Print(Resource) || {{_, Resource, Node}, _} <- Limits, Node =:= node()],
      reports => Reports(<<"RabbitMQ">>, Others) ++ OfEMQX ++ OfOTP}
end,
