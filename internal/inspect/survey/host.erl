%% The queries for the limits of the host and the container, which only Linux provides.
%%
%% Defines: Container, Files
%% Cost:    Reads a few files in /proc and /sys/fs/cgroup.

%%% The container. A cgroup is {Controller, Directory}, and its controller is "" in cgroup v2.

%% prim_file doesn't depend on the file server.
ReadFile = fun(Path) ->
    case prim_file:read_file(lists:flatten(Path)) of
        {ok, Content} -> Content;
        {error, emfile} -> error(emfile);
        _ -> <<>>
    end
end,

%% The limits of all cgroups from the root down to the node's own apply.
CgroupsOnPath = fun(Controller, Path) ->
    Parts = [["/", Part] || Part <- string:lexemes(Path, "/")],
    [{Controller, ["/sys/fs/cgroup/", Controller, lists:sublist(Parts, Depth)]}
     || Depth <- lists:seq(0, length(Parts))]
end,

%% A line of /proc/self/cgroup has the form Id:Controllers:Path.
ParseCgroups = fun(Line) ->
    case string:split(Line, ":", all) of
        [_, Controllers | PathParts] ->
            Path = lists:append(lists:join(":", PathParts)),
            lists:append([CgroupsOnPath(Controller, Path)
                          || Controller <- string:split(Controllers, ",", all),
                             lists:member(Controller, ["", "memory", "cpu"])]);
        _ ->
            []
    end
end,

%% A cgroup without a limit has "max" in its file, or no file.
ReadMemory = fun(Dir, LimitFile, UsedFile) ->
    case ReadFile([Dir, LimitFile]) of
        <<Digit, _/binary>> = Limit when Digit =< $9 ->
            [#{limit => Limit,
               used => ReadFile([Dir, UsedFile]),
               stat => ReadFile([Dir, "/memory.stat"])}];
        _ ->
            []
    end
end,

CgroupMemory = fun
    ({"", Dir}) -> ReadMemory(Dir, "/memory.max", "/memory.current");
    ({"memory", Dir}) -> ReadMemory(Dir, "/memory.limit_in_bytes", "/memory.usage_in_bytes");
    ({"cpu", _}) -> []
end,

%% Returns the CPU quota of cgroup v1 in the format of v2.
ReadV1Quota = fun(Dir) ->
    Quota = ReadFile([Dir, "/cpu.cfs_quota_us"]),
    Period = ReadFile([Dir, "/cpu.cfs_period_us"]),
    iolist_to_binary([Quota, " ", Period])
end,

Container = fun() ->
    Lines = string:lexemes(binary_to_list(ReadFile("/proc/self/cgroup")), "\n"),
    Cgroups = lists:flatmap(ParseCgroups, Lines),
    V2Quotas = [ReadFile([Dir, "/cpu.max"]) || {"", Dir} <- Cgroups],
    V1Quotas = [ReadV1Quota(Dir) || {"cpu", Dir} <- Cgroups],
    #{host => ReadFile("/proc/meminfo"),
      groups => lists:flatmap(CgroupMemory, Cgroups),
      quotas => V2Quotas ++ V1Quotas}
end,

%%% Open files

%% Since Linux 6.2, the size of /proc/self/fd is the number of open files. That works even if no
%% file can be opened any more.
CountOpenFiles = fun
    (0, Limit) ->
        case prim_file:list_dir("/proc/self/fd") of
            {ok, Open} -> length(Open);
            {error, emfile} -> Limit
        end;
    (Size, _) ->
        Size
end,

Files = fun() ->
    [Limit | _] = [Max || {max_fds, Max} <- lists:flatten(erlang:system_info(check_io))],
    case prim_file:read_file_info("/proc/self/fd") of
        {ok, FileInfo} ->
            Size = element(2, FileInfo),
            #{files => #{used => CountOpenFiles(Size, Limit), limit => Limit}};
        {error, enoent} ->
            #{}
    end
end,
