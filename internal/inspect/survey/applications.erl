%% The queries for the applications, and for their supervisors that have restarted a child.
%%
%% Uses:    tools.erl - Name
%% Uses:    print.erl - Names, Print
%% Uses:    queries.erl - RunQueries
%% Uses:    supervisors.erl - AskIfIdle
%% Defines: IsRunning, Applications, Supervisors
%% Cost:    One call to the application controller. Supervisors queries up to 300 supervisors.

%% Applications are listed most recently started first. If this query fails, so do the queries that
%% depend on it.
[AppInfo] = RunQueries([{applications, fun() -> maps:from_list(application:info()) end}], 3000),

IsRunning = fun(App) -> lists:keymember(App, 1, maps:get(running, AppInfo)) end,

DescribeApplication = fun(App, Loaded) ->
    Version = element(3, lists:keyfind(App, 1, Loaded)),
    #{name => Name(App), version => Print(Version), running => IsRunning(App)}
end,

IsRabbitDrained = fun() ->
    try rabbit_maintenance:is_being_drained_local_read(node()) =:= true catch _:_ -> false end
end,

Applications = fun() ->
    #{loaded := Loaded, started := Started, running := Running} = AppInfo,
    Starting = [element(1, App) || App <- maps:get(starting, AppInfo)],
    {All, _, _} = lists:unzip3(Loaded),
    #{applications => [DescribeApplication(App, Loaded) || {App, _} <- Started],
      starting => Names(Starting),
      stopped => Names(All -- (Starting ++ proplists:get_keys(Running))),
      masters => [Master || {_, Master} <- Running, is_pid(Master)],
      drained => IsRunning(rabbit) andalso IsRabbitDrained()}
end,

LastRestart = fun
    (Pid, [Time | _]) -> [#{pid => Pid, ago => erlang:monotonic_time(second) - Time}];
    (_, []) -> []
end,

%% Visits at most Left supervisors from the top down, and returns those that have restarted a child.
Walk = fun
    Walk([Supervisor | Rest], Left) when Left > 0 ->
        {Times, Children} = AskIfIdle(Supervisor, 400),
        Below = [Pid || {_, Pid, supervisor, _} <- Children, node(Pid) =:= node()],
        LastRestart(Supervisor, Times) ++ Walk(Rest ++ Below, Left - 1);
    Walk(_, _) ->
        []
end,

Supervisors = fun() ->
    Tops = [application_master:get_child(Master)
            || {App, Master} <- maps:get(running, AppInfo), App =/= kernel, is_pid(Master)],
    #{restarting => Walk([Pid || {Pid, _} <- Tops, is_pid(Pid)], 300)}
end,
