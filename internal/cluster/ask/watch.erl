%% Reports this node's connections and settings. It returns immediately if the connections have
%% changed since the last response. Otherwise, it waits until a node connects or disconnects, global
%% stops ignoring one, or the Go node goes down. Hidden connections don't count.
%%
%% Input:   Self - the Go node
%% Input:   Version - the version in the last response, or 0
%% Input:   Limit - the longest wait, in milliseconds
%% Uses:    kernel.erl - ConnectAll, Strict, TickTime
%% Uses:    await.erl - Await
%% Uses:    identity.erl - IdentityOf
%% Result:  A form.View.
%% Cost:    One waiting process, and four calls to global. While that ignores a node, up to 28 more.

%% Returns the visible nodes, those among them that global ignores, and the Go nodes among those,
%% which synchronize without becoming known. get_known also omits an Erlang node until the two have
%% synchronized, which can take seconds. But as soon as that node's own global has responded, there
%% is an entry in the dictionary.
Connections = fun() ->
    Nodes = lists:sort(nodes()),
    try
        {dictionary, Dictionary} = process_info(whereis(global_name_server), dictionary),
        Responding = [Node || {{sync_tag_his, Node}, _} <- Dictionary],
        Synced = gen_server:call(global_name_server, get_synced, 1000),
        Known = gen_server:call(global_name_server, get_known, 1000),
        Unknown = (Nodes -- [Self | Known]) -- Responding,
        {Nodes, Unknown, Unknown -- (Unknown -- Synced), true}
    catch
        _:_ -> {Nodes, [], [], false}
    end
end,

VersionOf = fun(State) -> erlang:phash2(State, 1 bsl 32) + 1 end,

ReceiveEvent = fun(Expired) ->
    receive
        {Tag, _} when Tag =:= nodeup; Tag =:= nodedown -> changed;
        Expired -> Expired
    end
end,

%% No message announces that an ignored node has responded, or that global is no longer too busy to
%% tell. So it then checks again at doubling intervals.
AwaitChange = fun AwaitChange(Waited) ->
    State = Connections(),
    Wait = case State of
        {_, Same, Same, true} -> Limit - Waited;
        _ -> min(Limit - Waited, Waited + 50)
    end,
    case VersionOf(State) =:= Version andalso Wait > 0 andalso Await(Wait, ReceiveEvent) of
        timeout -> AwaitChange(Waited + Wait);
        _ -> ok
    end
end,

%% monitor_node/2 would dial a disconnected node.
case Version =/= 0 andalso lists:member(Self, nodes(connected)) of
    true ->
        net_kernel:monitor_nodes(true),
        erlang:monitor_node(Self, true),
        AwaitChange(0),
        %% In a large cluster, more changes are likely to follow, so wait briefly to batch them.
        timer:sleep(3 * length(nodes()));
    false ->
        ok
end,

{Visible, Ignored, GoNodes, _} = Current = Connections(),
{Status, _} = init:get_status(),
TickSeconds = case TickTime() of
    ignored -> 60;
    Seconds -> Seconds
end,
#{nodes => Visible,
  ignored => Ignored,
  go_nodes => GoNodes,
  version => VersionOf(Current),
  id => IdentityOf(ets:whereis(ac_tab)),
  stopping => Status =:= stopping,
  connect_all => ConnectAll,
  strict => Strict,
  no_auto_connect => lists:member(application:get_env(kernel, dist_auto_connect),
                                  [{ok, never}, {ok, once}]),
  has_booted => Status =:= started,
  stage => persistent_term:get({gonode_events, await_cluster}, ''),
  tick_time => TickSeconds * 1000,
  release => list_to_integer(erlang:system_info(otp_release))}.
