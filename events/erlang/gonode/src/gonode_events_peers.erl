%% @private
%% Tracks the members that this node is connected to, and holds back what a forming Go node reports
%% about the others. Such a Go node connects to a new node before it lets that node join, and a
%% subscriber that called the node meanwhile would bypass its probes.
-module(gonode_events_peers).

-export([go_members/0]).
-export([new/1, hold_back/2, forget/2, report/3, update/2]).
-export_type([peers/0]).

-record(peers,
        {connected :: gb_sets:set(node()),
         %% The nodes that are up according to each Go node whose reports are held back.
         reports = #{} :: #{node() => gb_sets:set(node())}}).

-opaque peers() :: #peers{}.

%% Returns the connected Go nodes that are members, although they aren't in nodes(). Each registers a
%% process here soon after it has connected. Any other hidden connection may be one of forming's
%% probes, and doesn't count.
-spec go_members() -> [node()].
go_members() ->
    lists:filter(fun is_marked/1, nodes(hidden)).

-spec new([node()]) -> peers().
new(Connected) ->
    #peers{connected = gb_sets:from_list(Connected)}.

%% Starts to hold back the reports of a Go node that hasn't reported anything yet.
-spec hold_back(node(), peers()) -> peers().
hold_back(GoNode, #peers{reports = Reports} = Peers) ->
    Peers#peers{reports = Reports#{GoNode => gb_sets:new()}}.

-spec forget(node(), peers()) -> peers().
forget(GoNode, #peers{reports = Reports} = Peers) ->
    Peers#peers{reports = maps:remove(GoNode, Reports)}.

%% Applies an event from a Go node, and returns whether it counts now.
-spec report(node(), gonode_events:event(), peers()) -> {boolean(), peers()}.
report(GoNode, {Kind, Node} = Event, #peers{reports = Reports} = Peers)
  when is_map_key(GoNode, Reports) ->
    Nodes = apply_event(Event, maps:get(GoNode, Reports)),
    IsConnected = Node =:= node() orelse gb_sets:is_member(Node, Peers#peers.connected),
    {Kind =:= nodedown orelse IsConnected, Peers#peers{reports = Reports#{GoNode := Nodes}}};
report(_GoNode, _Event, Peers) ->
    {true, Peers}.

%% Applies an event about a connection of this node, which may repeat an event. It returns the Go
%% nodes for which the event counts as a report.
-spec update(gonode_events:event(), peers()) -> {[node()], peers()}.
update({Kind, Node} = Event, #peers{connected = Connected, reports = Reports} = Peers) ->
    case gb_sets:is_member(Node, Connected) =:= (Kind =:= nodeup) of
        true ->
            {[], Peers};
        false ->
            GoNodes = [GoNode || {GoNode, Nodes} <- maps:to_list(Reports),
                                 gb_sets:is_member(Node, Nodes)],
            {GoNodes, Peers#peers{connected = apply_event(Event, Connected)}}
    end.

is_marked(Node) ->
    try list_to_existing_atom("gonode_member:" ++ atom_to_list(Node)) of
        Name -> is_pid(whereis(Name))
    catch
        error:_ -> false
    end.

apply_event({nodeup, Node}, Nodes) -> gb_sets:add(Node, Nodes);
apply_event({nodedown, Node}, Nodes) -> gb_sets:delete_any(Node, Nodes).
