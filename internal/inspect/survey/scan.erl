%% Returns a health.Scan. Each query returns some of its fields, and runs in its own process, so that a failure or a hang can't affect the other
%% queries. They run one after the other unless one is slow, so that they don't show up as load.
Run = fun(Limit, Queries) ->
              Deadline = erlang:monotonic_time(millisecond) + Limit,
              Started = [begin
                             {_, Ref} = Child = spawn_monitor(fun() -> put('$initial_call', {gonode, query, 0}), exit(try {ok, F()} catch _:Why -> {error, Why} end) end),
                             receive {'DOWN', Ref, _, _, _} = Down -> self() ! Down after 200 -> slow end,
                             {Query, Child}
                         end || {Query, F} <- Queries],
              [receive
                   {'DOWN', Monitor, _, _, {ok, Fields}} -> Fields;
                   {'DOWN', Monitor, _, _, Reason} -> {Query, iolist_to_binary(["the query ended with ", Shape(Reason, 0)])}
               after max(0, Deadline - erlang:monotonic_time(millisecond)) -> exit(Pid, kill), {Query, <<"the query timed out">>}
               end || {Query, {Pid, Monitor}} <- Started]
      end,

%% Applications are listed most recently started first. If this query fails, so do the queries that depend on it.
[Known] = Run(3000, [{applications, fun() -> maps:from_list(application:info()) end}]),
Runs = fun(App) -> lists:keymember(App, 1, maps:get(running, Known)) end,
Applications = fun() ->
                       #{loaded := Loaded, started := Started, running := Running} = Known,
                       Starting = [element(1, App) || App <- maps:get(starting, Known)],
                       #{applications => [#{name => Name(App), version => Print(element(3, lists:keyfind(App, 1, Loaded))), running => Runs(App)}
                                          || {App, _} <- Started],
                         starting => Names(Starting),
                         stopped => Names(element(1, lists:unzip3(Loaded)) -- (Starting ++ proplists:get_keys(Running))),
                         masters => [Master || {_, Master} <- Running, is_pid(Master)],
                         drained => Runs(rabbit) andalso (catch rabbit_maintenance:is_being_drained_local_read(node())) =:= true}
               end,

%% Walk returns the supervisors that have restarted a child, from the top down.
Walk = fun Next([Supervisor | Rest], Left) when Left > 0 ->
               {Times, Children} = Describe(Supervisor, 400),
               [#{pid => Supervisor, ago => erlang:monotonic_time(second) - Last} || [Last | _] <- [Times]]
                   ++ Next(Rest ++ [Pid || {_, Pid, supervisor, _} <- Children, node(Pid) =:= node()], Left - 1);
           Next(_, _) -> []
       end,
Supervisors = fun() -> #{restarting => Walk([Top || {App, Master} <- maps:get(running, Known), App =/= kernel, is_pid(Master),
                                                    {Top, _} <- [application_master:get_child(Master)], is_pid(Top)], 300)}
              end,

%% The limits of all cgroups from the node's own up to the root apply, in both cgroup v1 and v2. prim_file doesn't depend on the file server.
Read = fun(Path) -> case prim_file:read_file(lists:flatten(Path)) of {ok, Content} -> Content; {error, emfile} -> error(emfile); _ -> <<>> end end,
Container = fun() ->
                    Dirs = [{Kind, ["/sys/fs/cgroup/", Kind, [[$/, Part] || Part <- lists:sublist(Parts, Depth)]]}
                            || Line <- string:lexemes(binary_to_list(Read("/proc/self/cgroup")), "\n"), [_, Kinds | Path] <- [string:split(Line, ":", all)],
                               Kind <- string:split(Kinds, ",", all), lists:member(Kind, ["", "memory", "cpu"]),
                               Parts <- [string:lexemes(lists:append(lists:join(":", Path)), "/")], Depth <- lists:seq(0, length(Parts))],
                    #{host => Read("/proc/meminfo"),
                      groups => [#{limit => Limit, used => Read([Dir, Used]), stat => Read([Dir, "/memory.stat"])}
                                 || {Kind, Dir} <- Dirs, {Of, Max, Used} <- [{"", "/memory.max", "/memory.current"}, {"memory", "/memory.limit_in_bytes", "/memory.usage_in_bytes"}],
                                    Of =:= Kind, <<Digit, _/binary>> = Limit <- [Read([Dir, Max])], Digit =< $9],
                      quotas => [Read([Dir, "/cpu.max"]) || {"", Dir} <- Dirs]
                          ++ [iolist_to_binary([Read([Dir, "/cpu.cfs_quota_us"]), " ", Read([Dir, "/cpu.cfs_period_us"])]) || {"cpu", Dir} <- Dirs]}
            end,

%% Since Linux 6.2, the size of this directory is the number of open files. That works even if no file can be opened any more.
Files = fun() ->
                [Limit | _] = [Most || {max_fds, Most} <- lists:flatten(erlang:system_info(check_io))],
                case prim_file:read_file_info("/proc/self/fd") of
                    {error, enoent} -> #{};
                    {ok, File} when element(2, File) > 0 -> #{files => #{used => element(2, File), limit => Limit}};
                    {ok, _} -> #{files => #{used => case prim_file:list_dir("/proc/self/fd") of {ok, Open} -> length(Open); {error, emfile} -> Limit end, limit => Limit}}
                end
        end,
Settings = fun() -> #{settings => #{tick_time => TickTime(), strict => Strict, alone => not ConnectAll, cookie => erlang:phash2(erlang:get_cookie())}} end,

{Answers, Failures} = lists:partition(fun erlang:is_map/1, Run(5000, [
    {applications, Applications}, {supervisors, Supervisors}, {container, Container}, {files, Files}, {settings, Settings},
    {database, fun() -> Database(Runs) end}, {alarms, fun() -> Alarms(Runs) end}, {certificates, Certificates},
    {queues, fun() -> #{queues => [Queue || Runs(rabbit), Queue <- Queues(Long, 100)]} end}])),
lists:foldl(fun maps:merge/2, #{release => list_to_binary(erlang:system_info(otp_release)), failed => maps:from_list(Failures),
                                stopping => element(1, init:get_status()) =:= stopping}, Answers).
