package cluster

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/etf"
	"gonode/events"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/node"
)

// marks is an expression for the names of the marks that Go members have left on a node.
const marks = `lists:sort([Name || Name <- registered(), lists:prefix("gonode_member:", atom_to_list(Name))])`

// debugTo is a GoNode option that writes all messages to log.
func debugTo(log *harness.SyncBuffer) func(*node.Config) {
	return func(cfg *node.Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
}

func TestOnlyVisibleGoNodeIsInNodesAndOnlyHiddenOneIsNoMember(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		seed, member := c.Beam("seed"), c.Beam("member")
		joinThrough(t, seed, member)
		harness.Eval(t, seed, "true", "register('plain@127.0.0.1', spawn(timer, sleep, [infinity]))")

		// These don't look for members, so the others have to find them.
		plain := c.GoNode("plain", seededWith(seed, -1))
		c.GoNode("visible", seededWith(seed, -1), harness.Visibly)
		c.GoNode("hidden", seededWith(seed, -1), func(cfg *node.Config) { cfg.Hidden = true })
		harness.EvalWithin(t, seed, "['member@127.0.0.1','visible@127.0.0.1']", "lists:sort(nodes())")
		harness.EvalWithin(t, seed, "['hidden@127.0.0.1','plain@127.0.0.1']", "lists:sort(nodes(hidden))")
		harness.EvalWithin(t, seed, "['gonode_member:plain@127.0.0.1']", marks)
		harness.Eval(t, seed, "{timer,sleep,1}", "element(2, process_info(whereis('plain@127.0.0.1'), current_function))")

		members := c.Gonode("members -o json seed@127.0.0.1")
		members.Exits(0)
		for name, kind := range map[string]string{"plain": "visible", "visible": "visible", "hidden": "hidden"} {
			require.Regexp(t, `"`+name+`@127.0.0.1"[^}]*"kind": ?"`+kind, members.Stdout.String())
		}

		// The interval is too long for a turn, so the seed's reports must have the Go node that arrives later.
		g := c.GoNode("go", seededWith(seed, time.Hour))
		awaitWatchers(t, seed, 1)
		c.GoNode("late", seededWith(seed, -1))
		harness.Eventually(t, "it has found all members", func() bool {
			return strings.ReplaceAll(harness.NodeNames(g), "@127.0.0.1", "") == "late member plain seed visible"
		})
		for _, peer := range g.Nodes() {
			require.False(t, peer.Hidden, peer.Name)
		}

		harness.Shutdown(t, plain)
		harness.EvalWithin(t, seed, "['gonode_member:go@127.0.0.1','gonode_member:late@127.0.0.1']", marks)
		harness.RequireQuiet(t, seed)
	})
}

func TestMarkFollowsEachNewConnection(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go", harness.Quietly)
		for range 20 {
			harness.Connect(t, g, b)
			g.Disconnect(b.Name())
		}
		harness.Connect(t, g, b)
		harness.EvalWithin(t, b, "['gonode_member:go@127.0.0.1']", marks)
		harness.Shutdown(t, g)
		harness.EvalWithin(t, b, "[]", "[P || P <- processes(), {_, Leader} <- [process_info(P, group_leader)], node(Leader) =/= node()]")
	})
}

// The node has room for the process that evaluates the program, but not for the mark.
func TestPeerAtItsProcessLimitIsMarkedOnceItHasRoom(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("b", func(o *beam.Options) { o.Args = append(o.Args, "+P", "1024") })
		var log harness.SyncBuffer
		g := c.GoNode("go", func(cfg *node.Config) { cfg.MeshInterval = -1 }, debugTo(&log))
		harness.Eval(t, b, "ok", "sys:suspend(global_name_server)") // so that the mark has to wait
		require.NoError(t, g.Connect(harness.Context(t), b.Name()))
		harness.Eval(t, b, "true", `Caller = self(), register(filler, spawn(fun() ->
			monitor(process, Caller),
			receive {'DOWN', _, _, _, _} -> ok end,
			Fillers = [catch spawn(timer, sleep, [infinity]) || _ <- lists:seq(erlang:system_info(process_count), erlang:system_info(process_limit))],
			exit(hd(Fillers), kill),
			sys:resume(global_name_server),
			receive stop -> [exit(Pid, kill) || Pid <- Fillers, is_pid(Pid)] end
		end))`)
		harness.Eventually(t, "the mark has failed", func() bool { return strings.Contains(log.String(), "can't mark this node") })
		require.NoError(t, g.Send(harness.Context(t), etf.ProcessID{Name: "filler", Node: etf.Atom(b.Name())}, etf.Atom("stop")))
		harness.EvalWithin(t, b, "['gonode_member:go@127.0.0.1']", marks)
	})
}

// visit connects a node to the seed. Once two Go nodes have dialed it, it evaluates work, and disconnects from the seed.
func visit(t *testing.T, seed, b *beam.Node, work string) {
	t.Helper()
	joinThrough(t, seed, b)
	harness.EvalWithin(t, b, "3", "length(nodes(connected))")
	// While the two globals are still exchanging their names, their messages would connect the nodes again.
	harness.EvalWithin(t, b, "[{ok,[]},{ok,[]}]",
		"erpc:multicall([node(), '%s'], fun() -> global:sync(), ets:tab2list(global_locks) end)", seed.Name())
	harness.Eval(t, b, "true", "%s, disconnect_node('%s')", work, seed.Name())
}

func TestNodeThatHasOnlyVisitedIsReportedDown(t *testing.T) {
	harness.BothWays(t, func(t *testing.T, c *harness.Cluster) {
		seed, visitor, caller := c.Beam("seed"), c.Beam("visitor"), c.Beam("caller")
		c.GoNode("go1", seededWith(seed, 0))
		c.GoNode("go2", seededWith(seed, 0))
		awaitWatchers(t, seed, 2)
		visit(t, seed, caller, "[gen_server:call({cluster_events, Go}, members) || Go <- ['go1@127.0.0.1', 'go2@127.0.0.1']]")
		visit(t, seed, visitor, "ok")
		harness.EvalWithin(t, visitor, "[]", "nodes(connected)")
		harness.Eval(t, caller, "2", "length(nodes(connected))")

		joinThrough(t, seed, visitor)
		harness.EvalWithin(t, visitor, "3", "length(nodes(connected))")
	})
}

func TestNodeThatGlobalDisconnectsIsNoVisitor(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release == "23" { // it lacks prevent_overlapping_partitions
			return
		}
		seed, member, rejected := c.Beam("seed"), c.Beam("member"), c.Beam("rejected")
		harness.Eval(t, member, "ok", "net_kernel:allow(['%s', 'go@127.0.0.1'])", seed.Name())
		joinThrough(t, seed, member)
		var log harness.SyncBuffer
		g := c.GoNode("go", seededWith(seed, 0), debugTo(&log))
		awaitPeers(t, g, seed, member)
		awaitWatchers(t, seed, 1)

		harness.Eval(t, member, "ok", "sys:suspend(net_kernel)") // until the Go node has seen the newcomer
		joinThrough(t, seed, rejected)
		awaitPeers(t, g, seed, member, rejected)
		harness.Eval(t, member, "ok", "sys:resume(net_kernel)")
		harness.EvalWithin(t, seed, "true", "length(nodes()) < 2")
		harness.Eventually(t, "the Go node has found the cause", func() bool {
			// global may have thrown out the member too, or instead. In the second case, this makes it choose again.
			joinThrough(t, seed, member)
			return strings.Contains(log.String(), "a node that has left can't join again")
		})
		_, isConnected := g.Peer(rejected.Name())
		require.True(t, isConnected)
	})
}

// foreignStandIn is a GoNode option for a node that, like one in another language, is visible and doesn't greet global.
func foreignStandIn(cfg *node.Config) { cfg.Flags, cfg.MeshInterval = dist.Visible, -1 }

func TestForeignNodeIsNotDialedAtOnce(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		seed, erlang := c.Beam("seed"), c.Beam("erlang")
		g := c.GoNode("go", seededWith(seed, time.Hour))
		awaitWatchers(t, seed, 1)
		foreign := c.GoNode("foreign", foreignStandIn)
		began := time.Now()
		require.NoError(t, foreign.Connect(harness.Context(t), seed.Name()))
		joinThrough(t, seed, erlang)
		harness.Eventually(t, "both are found", func() bool { return len(g.Nodes()) == 3 })
		for _, peer := range g.Nodes() {
			if peer.Name == foreign.Name() {
				require.GreaterOrEqual(t, peer.Since.Sub(began), time.Second, fmt.Sprint(g.Nodes()))
			}
		}
	})
}

func TestForeignNodeIsFoundWhileHiddenNodesComeAndGo(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		seed := c.Beam("seed")
		g := c.GoNode("go", seededWith(seed, time.Hour))
		awaitWatchers(t, seed, 1)
		foreign, tool := c.GoNode("foreign", foreignStandIn), c.GoNode("tool", func(cfg *node.Config) { cfg.Hidden = true })
		harness.Connect(t, foreign, seed)
		harness.Eventually(t, "the foreign node is found", func() bool {
			harness.Connect(t, tool, seed)
			tool.Disconnect(seed.Name())
			_, isFound := g.Peer(foreign.Name())
			return isFound
		})
	})
}

// A node that global introduces doesn't greet the seed. If it was held back like the foreign node, both would be listed together, in
// the order of their names.
func TestErlangNodeThatJoinsThroughAnotherMemberIsNotHeldBack(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		seed, member, newcomer := c.Beam("seed"), c.Beam("member"), c.Beam("newcomer")
		joinThrough(t, seed, member)
		g := c.GoNode("go", seededWith(seed, time.Hour))
		awaitPeers(t, g, seed, member)
		awaitWatchers(t, seed, 1)
		decisions := g.Events().Subscribe(harness.Context(t), events.Discovery())

		harness.Eval(t, seed, "suspended", `[Watcher] = %s, Caller = self(),
			register(holder, spawn(fun() -> erlang:suspend_process(Watcher), Caller ! suspended, receive resume -> ok end end)),
			receive suspended -> suspended end`, watchers)
		harness.Connect(t, c.GoNode("foreign", foreignStandIn), seed)
		joinThrough(t, member, newcomer)
		harness.EvalWithin(t, seed, "3", "length(nodes())")
		harness.Eval(t, seed, "resume", "holder ! resume")

		for event := range decisions.All() {
			if d, ok := event.(events.Decision); ok && d.Kind == events.KindWanted && d.Node != seed.Name() && d.Node != member.Name() {
				require.Equal(t, newcomer.Name(), d.Node)
				return
			}
		}
		require.Fail(t, "the mesh has listed neither node")
	})
}
