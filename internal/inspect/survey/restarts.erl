%% Counts the crashes of all descendants of some supervisors, and returns those that cause restarts.
%%
%% Input:   Supervisors - their pids
%% Input:   Limit - how long to count, in milliseconds
%% Input:   Enough - the program returns early when one child has crashed this often
%% Input:   Most - it also returns after this many exits and repeated scans
%% Uses:    tools.erl - Name
%% Uses:    reasons.erl - Explain
%% Uses:    runin.erl - StartIn
%% Uses:    readiness.erl - Readiness
%% Uses:    supervisors.erl - ReadSupervisor
%% Result:  A list of health.Restarts.
%% Cost:    While the program runs, each supervisor has a debug function (sys:install/3). Each
%%          exit of a child causes one query to its supervisor.
%%
%% The program never waits for a particular supervisor, which may be starting a child, or may have
%% exited. The process dictionary holds the state:
%%
%%   Pid                      {Child, IsSupervisor} for each running child, where Child is its name
%%   {crashes, Child}         {Count, LastCrash}
%%   {restartable, Child}     true if the child is known not to be temporary
%%   {gave_up, Child}         true if the child has exited with the reason shutdown
%%   {installed, Supervisor}  true if it has the debug function
%%   {due, Supervisor}        true if a timer for another scan is running
%%   {asked, Supervisor}      true if it hasn't yet replied to a scan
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

IsRestartable = fun(Child) -> get({restartable, Child}) =:= true end,

CountCrash = fun(Child, Crash) ->
    Count = case get({crashes, Child}) of
        undefined -> 1;
        {Before, _} -> Before + 1
    end,
    put({crashes, Child}, {Count, Crash}),
    case Count >= Enough andalso IsRestartable(Child) of
        true -> self() ! enough;
        false -> ok
    end
end,

%% A supervisor exits with the reason shutdown when it reaches its restart limit.
CountExit = fun(Pid, #{reason := Reason} = Crash) ->
    case {erase(Pid), Reason} of
        {undefined, _} -> ok;
        {_, <<"normal">>} -> ok;
        {{Child, false}, <<"shutdown">>} -> put({gave_up, Child}, true);
        {{Child, true}, <<"shutdown">>} -> put({gave_up, Child}, true), CountCrash(Child, Crash);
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

%% A dynamic child may be temporary, like a task or a connection. So it and its descendants only count
%% once their supervisor has restarted a child, or has been restarted after giving up on one. That is
%% recorded by the child's name, because a supervisor that is itself restarted forgets its restarts.
NoteRestartable = fun(Supervisor, Times, Children) ->
    {IsSupervisorRestartable, HasGivenUp} = case get(Supervisor) of
        {SupervisorName, _} -> {IsRestartable(SupervisorName), get({gave_up, SupervisorName}) =:= true};
        undefined -> {true, false}
    end,
    IsRestarted = fun(HasId) ->
        Times =/= [] orelse (IsSupervisorRestartable andalso (HasId orelse HasGivenUp))
    end,
    [put({restartable, Child}, true) || {Child, _, _, HasId} <- Children, IsRestarted(HasId)]
end,

Ask = fun(Supervisor) ->
    put({asked, Supervisor}, true),
    StartIn(Supervisor, ReadSupervisor, {children, Supervisor})
end,

%% A reply that is still to come also covers the exits that have been reported so far. The mailbox
%% of a supervisor whose child is slow to start may have a few messages from our previous runs.
Scan = fun(Supervisor) ->
    case {get({asked, Supervisor}), get({installed, Supervisor})} of
        {true, _} ->
            ok;
        {_, true} ->
            Ask(Supervisor);
        _ ->
            case Readiness(Supervisor, 7) of
                ready -> Ask(Supervisor);
                busy -> ScanSoon(Supervisor);
                _ -> ok
            end
    end
end,

%% Handles the reply to a scan, and installs the debug function once there are children.
NoteChildren = fun
    (Supervisor, Times, [_ | _] = Children) ->
        case get({installed, Supervisor}) of
            true -> ok;
            undefined -> Install(Supervisor)
        end,
        NoteRestartable(Supervisor, Times, Children),
        [Scan(New) || Child <- Children, New <- NoteChild(Supervisor, Times, Child)];
    (_, _, _) ->
        ok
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
            {{children, Supervisor}, {Times, Children}} ->
                erase({asked, Supervisor}),
                NoteChildren(Supervisor, Times, Children),
                Loop(Left);
            _ ->
                Loop(Left)
        end
end,

Main = fun() ->
    lists:foreach(Scan, Supervisors),
    Loop(Most),
    [Uninstall(Supervisor) || {{installed, Supervisor}, _} <- get()],
    [Crash#{name => Name(Child), count => Count}
     || {{crashes, Child}, {Count, Crash}} <- get(), IsRestartable(Child)]
end,
Main().
