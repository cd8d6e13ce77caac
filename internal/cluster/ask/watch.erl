%% Reports this node's connections and settings. It returns immediately if the connections have
%% changed since the last response. Otherwise, it waits until a node connects or disconnects, global
%% stops ignoring one, or the Go node goes down. Hidden connections count only if they lead to members.
%%
%% Input:   Self - the Go node
%% Input:   Version - the version in the last response, or 0
%% Input:   Limit - the longest wait, in milliseconds
%% Uses:    kernel.erl - ConnectAll, Strict, TickTime
%% Uses:    await.erl - Await
%% Uses:    greeted.erl - Greeted
%% Uses:    members.erl - GoMembers
%% Uses:    identity.erl - IdentityOf
%% Result:  A form.View.
%% Cost:    One waiting process, and four calls to global. While that ignores a node, or after a
%%          hidden node has connected, up to 28 more.

%% Returns the visible nodes, those among them that global ignores, and the Go members. A visible Go
%% node synchronizes without becoming known. get_known also omits an Erlang node until the two have
%% synchronized, which can take seconds, but that node's greeting comes at once.
Connections = fun() ->
    Nodes = lists:sort(nodes()),
    Marked = lists:sort(GoMembers() -- [Self]),
    try
        Responding = Greeted(),
        Synced = gen_server:call(global_name_server, get_synced, 1000),
        Known = gen_server:call(global_name_server, get_known, 1000),
        Unknown = (Nodes -- [Self | Known]) -- Responding,
        {Nodes, Unknown, Marked ++ (Unknown -- (Unknown -- Synced)), true}
    catch
        _:_ -> {Nodes, [], Marked, false}
    end
end,

VersionOf = fun(State) -> erlang:phash2(State, 1 bsl 32) + 1 end,

ReceiveEvent = fun(Expired) ->
    receive
        {_Tag, _Node, [{node_type, hidden}]} -> hidden;
        {_Tag, _Node, [{node_type, visible}]} -> changed;
        {nodedown, Self} -> changed;
        Expired -> Expired
    end
end,

%% No message announces that an ignored node has responded, that a hidden one has set its mark, or
%% that global is no longer too busy to tell.
IsSettled = fun({_, Ignored, GoNodes, HasResponded}) ->
    HasResponded andalso (Ignored ++ nodes(hidden)) -- [Self | GoNodes] =:= []
end,

%% Until the state has settled, it checks again at doubling intervals.
AwaitChange = fun AwaitChange(Deadline, Pause) ->
    State = Connections(),
    Rest = Deadline - erlang:monotonic_time(millisecond),
    Wait = case IsSettled(State) of
        true -> Rest;
        false -> min(Rest, Pause)
    end,
    case VersionOf(State) =:= Version andalso Wait > 0 andalso Await(Wait, ReceiveEvent) of
        timeout -> AwaitChange(Deadline, 2 * Pause);
        {ok, hidden} -> AwaitChange(Deadline, 50);
        _ -> ok
    end
end,

%% monitor_node/2 would dial a disconnected node.
case Version =/= 0 andalso lists:member(Self, nodes(connected)) of
    true ->
        net_kernel:monitor_nodes(true, [{node_type, all}]),
        erlang:monitor_node(Self, true),
        AwaitChange(erlang:monotonic_time(millisecond) + Limit, 50),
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
