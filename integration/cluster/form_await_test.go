package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/node"
	"gonode/strategy"
)

// awaiting starts nodes whose applications use gonode_events.
type awaiting struct {
	*harness.Cluster
	library func(*beam.Options)
}

func newAwaiting(c *harness.Cluster) awaiting {
	return awaiting{c, harness.CodePath(c.CompileErlangLibrary())}
}

// start starts a node with an instance that has the given options, in Erlang syntax.
func (c awaiting) start(name, options string) *beam.Node {
	b := c.Beam(name, c.library)
	b.Eval(c.T, fmt.Sprintf("{ok, Server} = gonode_events:start_link(%s), unlink(Server)", options))
	return b
}

// requireHoldup waits until short calls of await_cluster return the given reason. None may succeed.
func requireHoldup(t *testing.T, b *beam.Node, reason string) {
	t.Helper()
	harness.EvalWithin(t, b, reason, "{error, Reason} = gonode_events:await_cluster(300), Reason")
}

// The first node starts the singleton, and later ones find it, although a visible Go service is each node's first peer.
func TestAwaitClusterTellsFirstAndJoinedFromKeptOut(t *testing.T) {
	const startSingleton = "ok = gonode_events:await_cluster(%s, infinity), global:register_name(billing, spawn(timer, sleep, [infinity]))"
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		service := c.GoNode("service", harness.Quietly)
		a := c.start("a", "#{basename => go, connected => true}")
		harness.Connect(t, service, a)
		requireHoldup(t, a, "no_forming_node")

		listed := named("a", "b", "c", "out", "service")
		former := c.GoNode("go", forming(listed...))
		harness.Eval(t, a, "yes", startSingleton, "gonode_events")
		b := c.start("b", "#{nodes => ['go@127.0.0.1', 'service@127.0.0.1'], name => shop}")
		harness.Eval(t, b, "no", startSingleton, "shop")

		// The new Go node learns from the nodes that they are the cluster.
		harness.Shutdown(t, former)
		out := c.start("out", "#{basename => go}")
		harness.Eval(t, out, "true", "erlang:set_cookie('b@127.0.0.1', wrong)")
		c.GoNode("go", forming(listed...))
		requireHoldup(t, out, "{waiting_for,['b@127.0.0.1']}")
		harness.Eval(t, out, "true", "erlang:set_cookie('b@127.0.0.1', %s)", harness.Cookie)
		harness.Eval(t, out, "no", startSingleton, "gonode_events")
		harness.Eval(t, out, "{messages,[]}", "ok = gonode_events:await_cluster(infinity), process_info(self(), messages)")
	})
}

// Each of two Go nodes has so far found only one of two booting nodes, and wouldn't look again for an hour.
func TestAwaitClusterLooksForOtherNodesBeforeItIsFirst(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		const options = "#{nodes => ['go_a@127.0.0.1', 'go_b@127.0.0.1']}"
		nodes := []*beam.Node{c.start("a", options), c.start("b", options)}
		for _, name := range []string{"a", "b"} {
			var polls atomic.Int32
			registry := &strategy.Poll{Interval: time.Hour, Ask: func(context.Context) (strategy.Set, error) {
				if polls.Add(1) == 1 {
					return strategy.Set{Nodes: strategy.Nodes("test", named(name)...)}, nil
				}
				return strategy.Set{Nodes: strategy.Nodes("test", named("a", "b")...)}, nil
			}}
			c.GoNode("go_"+name, func(cfg *node.Config) {
				cfg.Hidden = true
				cfg.Topologies = []strategy.Source{{Name: "shop", Form: true, Strategy: registry}}
			})
		}
		for _, b := range nodes {
			harness.Eval(t, b, "1", "ok = gonode_events:await_cluster(infinity), length(nodes())")
		}
	})
}

// A new node joins the members that respond, and waits until its global has the names of the one that is paused.
func TestAwaitClusterNamesSilentMember(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		nodes := []*beam.Node{c.Beam("a"), c.Beam("b"), c.Beam("paused")}
		c.GoNode("go", forming(named("a", "b", "paused", "new")...))
		for _, b := range nodes {
			recordDowns(t, b)
		}
		awaitMesh(t, nodes)
		awaitNames(t, nodes)
		require.NoError(t, nodes[2].Stop())

		newNode := c.start("new", "#{basename => go}")
		harness.EvalWithin(t, newNode, "['a@127.0.0.1','b@127.0.0.1']", "lists:sort(nodes())")
		requireHoldup(t, newNode, "{waiting_for,['paused@127.0.0.1']}")
		require.NoError(t, nodes[2].Cont())
		harness.Eval(t, newNode, "3", "ok = gonode_events:await_cluster(infinity), length(global:registered_names())")
		recordDowns(t, newNode)
		nodes = append(nodes, newNode)
		awaitMesh(t, nodes)
		requireSteady(t, nodes)
	})
}

// The last member's application takes long to stop. Its successor must not start a second singleton meanwhile.
func TestAwaitClusterWaitsUntilLastMemberHasStopped(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		old := c.start("old", "#{basename => go}")
		c.GoNode("go", forming(named("old", "new")...))
		harness.Eval(t, old, "ok", "gonode_events:await_cluster(infinity)")
		old.Eval(t, "spawn(fun() -> "+
			"erlang:suspend_process(whereis(application_controller)), init:stop(), timer:sleep(infinity) end)")
		harness.EvalWithin(t, old, "stopping", "element(1, init:get_status())")

		successor := c.start("new", "#{basename => go}")
		requireHoldup(t, successor, "{waiting_for,['old@127.0.0.1']}")
		old.Kill()
		harness.Eval(t, successor, "ok", "gonode_events:await_cluster(infinity)")
	})
}

// A member's host dies silently, and a new node joins the others before they have noticed. The test logs how long that takes, for
// docs/performance.md.
func TestFormJoinsDespiteDeadMember(t *testing.T) {
	eachNetworkOf(t, harness.Newest(t), func(t *testing.T, on network) {
		h := newFormHosts(t, on, 4, 4, func(h *formHosts) string {
			h.change = func(o *beam.Options) { o.Args[slices.Index(o.Args, "net_ticktime")+1] = "600" } // OTP 23 ignores a repeated flag
			return ""
		})
		options := h.nodes[3].Options
		h.stopLast()
		h.unplug(3)
		h.nodes = h.nodes[:2]

		t.Logf("the new node had joined after %v, counted from its registration", h.timeJoin(options))
		require.Zero(t, h.forgetDowns())
	})
}
