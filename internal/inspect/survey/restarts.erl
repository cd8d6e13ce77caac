%% Counts the crashes of all descendants of some supervisors.
%%
%% Input:   Supervisors - their pids
%% Input:   Limit - how long to count, in milliseconds
%% Input:   Enough - the program returns early when one child has crashed this often
%% Input:   Most - it also returns after this many exits and repeated scans
%% Uses:    tools.erl - Name
%% Uses:    reasons.erl - Explain
%% Uses:    supervisors.erl - AskSupervisor, AskIfIdle
%% Result:  A list of health.Restarts.
%% Cost:    While the program runs, each supervisor has a debug function (sys:install/3). Each
%%          exit of a child causes one query to its supervisor.
%%
%% The process dictionary holds the state:
%%
%%   Pid                      {Child, IsSupervisor} for each running child, where Child is its name
%%   {crashes, Child}         {Count, LastCrash}
%%   {installed, Supervisor}  true if it has the debug function
%%   {due, Supervisor}        true if a timer for another scan is running
%%   {times, Supervisor}      its restart times when a failed start was last seen

erlang:send_after(Limit, self(), enough),
Counter = self(),

%% The debug function. A monitor would copy the whole exit reason, so the supervisor describes it.
%% The function removes itself after a number of events, or if this process has been killed.
ReportExit = fun(EventsLeft, Event, _) ->
    case Event of
        {in, {'EXIT', Pid, {shutdown, _}}} -> Counter ! {exited, self(), Pid, Explain(normal)};
        {in, {'EXIT', Pid, Reason}} -> Counter ! {exited, self(), Pid, Explain(Reason)};
        _ -> ok
    end,
    case EventsLeft > 0 andalso is_process_alive(Counter) of
        true -> EventsLeft - 1;
        false -> done
    end
end,

%% Neither function waits for the supervisor, so the calls normally time out.
Install = fun(Supervisor) ->
    put({installed, Supervisor}, true),
    try sys:install(Supervisor, {Counter, ReportExit, 4 * Most}, 0) catch _:_ -> ok end
end,
Uninstall = fun(Supervisor) ->
    try sys:remove(Supervisor, Counter, 0) catch _:_ -> ok end
end,

CountCrash = fun(Child, Crash) ->
    Count = case get({crashes, Child}) of
        undefined -> 1;
        {Before, _} -> Before + 1
    end,
    put({crashes, Child}, {Count, Crash}),
    case Count of
        Enough -> self() ! enough;
        _ -> ok
    end
end,

%% A supervisor exits with the reason shutdown when it reaches its restart limit.
CountExit = fun(Pid, #{reason := Reason} = Crash) ->
    case {erase(Pid), Reason} of
        {undefined, _} -> ok;
        {_, <<"normal">>} -> ok;
        {{_, false}, <<"shutdown">>} -> ok;
        {{Child, _}, _} -> CountCrash(Child, Crash)
    end
end,

%% A child that fails to start has no pid, so only the restart times show each new attempt.
CountFailedStart = fun(Supervisor, Times, Child) ->
    case put({times, Supervisor}, Times) of
        Times -> ok;
        _ -> CountCrash(Child, #{reason => <<"failed_to_start">>})
    end
end,

ScanSoon = fun(Supervisor) ->
    case put({due, Supervisor}, true) of
        undefined -> erlang:send_after(100, self(), {scan, Supervisor});
        true -> ok
    end
end,

%% Records a child, and returns its pid in a list if it is a new supervisor.
NoteChild = fun
    (Supervisor, Times, {Child, restarting, _, _}) ->
        CountFailedStart(Supervisor, Times, Child),
        ScanSoon(Supervisor),
        [];
    (_, _, {Child, Pid, Type, HasId}) when node(Pid) =:= node() ->
        case {get(Pid), Type} of
            {undefined, supervisor} ->
                put(Pid, {Child, HasId}),
                [Pid];
            {undefined, _} ->
                put(Pid, {Child, false}),
                [];
            _ ->
                []
        end;
    (_, _, _) ->
        []
end,

%% Returns {RestartTimes, Children}, and installs the debug function once there are children.
Attach = fun(Supervisor) ->
    case get({installed, Supervisor}) of
        true ->
            %% A supervisor that is restarting a child is busy, so AskIfIdle would skip it.
            AskSupervisor(Supervisor, 2000);
        undefined ->
            {Times, Children} = AskIfIdle(Supervisor, 2000),
            case Children of
                [] -> ok;
                _ -> Install(Supervisor)
            end,
            {Times, Children}
    end
end,

Scan = fun Scan(Supervisor) ->
    {Times, Children} = Attach(Supervisor),
    [Scan(New) || Child <- Children, New <- NoteChild(Supervisor, Times, Child)]
end,

Loop = fun
    Loop(0) ->
        ok;
    Loop(Left) ->
        receive
            enough ->
                ok;
            {exited, Supervisor, Pid, Crash} ->
                CountExit(Pid, Crash),
                Scan(Supervisor),
                Loop(Left - 1);
            {scan, Supervisor} ->
                erase({due, Supervisor}),
                Scan(Supervisor),
                Loop(Left - 1);
            _ ->
                Loop(Left)
        end
end,

Main = fun() ->
    lists:foreach(Scan, Supervisors),
    Loop(Most),
    [Uninstall(Supervisor) || {{installed, Supervisor}, _} <- get()],
    [Crash#{name => Name(Child), count => Count} || {{crashes, Child}, {Count, Crash}} <- get()]
end,
Main().
