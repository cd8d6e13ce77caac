package cluster

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
	"gonode/strategy"
)

// forming configures a Go node to form a cluster from the named nodes.
func forming(names ...string) func(*node.Config) { return formingAt(strategy.Nodes("test", names...)) }

// formingAt is like forming for nodes that may have explicit addresses.
func formingAt(listed []strategy.Node) func(*node.Config) {
	return func(cfg *node.Config) {
		cfg.Hidden = true
		cfg.Topologies = []strategy.Source{{Name: "shop", Form: true, Strategy: strategy.Func(
			func(ctx context.Context, out chan<- strategy.Set) error {
				return strategy.Send(ctx, out, strategy.Set{Nodes: listed})
			})}}
	}
}

// named appends @127.0.0.1 to each name.
func named(names ...string) []string {
	var all []string
	for _, name := range names {
		all = append(all, name+"@127.0.0.1")
	}
	return all
}

// recordDowns makes a node record its nodedowns, and registers a global name for awaitNames.
func recordDowns(t *testing.T, b *beam.Node) {
	t.Helper()
	b.Eval(t, "gonode_test:record_downs()")
}

// downs returns the nodes that a node has lost since recordDowns.
func downs(t *testing.T, b *beam.Node) string {
	t.Helper()
	return b.Eval(t, "gonode_test:downs()")
}

// awaitNames waits until each node knows the global names that recordDowns has registered on its peers.
func awaitNames(t *testing.T, nodes []*beam.Node) {
	t.Helper()
	if isBaseline() { // Erlang alone can lose names, which must not end a measurement
		return
	}
	for _, b := range nodes {
		harness.EvalWithin(t, b, "[]", "gonode_test:unknown_names()")
	}
}

// formWatch is how long requireSteady watches the nodes. `make test-all` increases it.
var formWatch = flag.Duration("form-watch", 2*time.Second, "how long the tests of forming watch a cluster")

// requireSteady watches the nodes for formWatch. It fails if any of them gains or loses a connection, has lost one
// since recordDowns, or lacks a global name.
func requireSteady(t *testing.T, nodes []*beam.Node) {
	t.Helper()
	connections := func() (all []string) {
		for _, b := range nodes {
			all = append(all, b.Eval(t, "{node(), lists:sort(nodes())}"))
		}
		return all
	}
	for _, b := range nodes { // first wait until both sides of each connection have seen it
		harness.EvalWithin(t, b, "[]", `Peers = nodes(),
			[N || {N, {ok, Seen}} <- lists:zip(Peers, erpc:multicall(Peers, erlang, nodes, [])), not lists:member(node(), Seen)]`)
	}
	before := connections()
	time.Sleep(*formWatch)
	require.Equal(t, before, connections())
	for _, b := range nodes {
		require.Equal(t, "[]", downs(t, b), "nodes lost by %s", b.Name())
	}
	awaitNames(t, nodes)
}

// awaitMesh waits until all nodes are connected to each other, and returns how long that took.
func awaitMesh(t *testing.T, nodes []*beam.Node) time.Duration {
	t.Helper()
	begin := time.Now()
	for _, b := range nodes {
		var others []string
		for _, other := range nodes {
			if other != b {
				others = append(others, "'"+other.Name()+"'")
			}
		}
		slices.Sort(others)
		harness.EvalWithin(t, b, "true", "lists:sort(nodes()) =:= [%s]", strings.Join(others, ","))
	}
	return time.Since(begin)
}

// requests returns how many requests a Go node has sent to form its cluster.
func requests(g *node.Node) uint64 { return g.Discovery().Sources()[0].Form.Requests }

// Erlang nodes without any clustering code form a cluster, and a killed node rejoins immediately. No requests are sent
// while nothing changes.
func TestFormConnectsPlainErlangNodes(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		names := []string{"a", "b", "c", "d"}
		g := c.GoNode("g", forming(named(names...)...))
		var nodes []*beam.Node
		for _, name := range names {
			nodes = append(nodes, c.Beam(name))
			recordDowns(t, nodes[len(nodes)-1])
		}
		t.Logf("they met %v after the last one had started", awaitMesh(t, nodes))
		awaitNames(t, nodes)
		for _, b := range nodes {
			harness.RequireQuiet(t, b)
		}

		nodes[3].Kill()
		awaitMesh(t, nodes[:3])
		nodes[3] = c.Beam("d")
		t.Logf("a restarted node was back after %v", awaitMesh(t, nodes))
		awaitNames(t, nodes)
		for _, b := range nodes[:3] {
			require.Equal(t, fmt.Sprintf("['%s']", nodes[3].Name()), downs(t, b))
		}

		harness.Eventually(
			t, "the Go node knows that the cluster is complete",
			func() bool { return g.Discovery().Sources()[0].Form.Clusters == 1 },
		)
		if needs.Asked("long") {
			time.Sleep(3 * time.Second)
			before := requests(g)
			time.Sleep(5 * time.Second)
			require.Equal(t, before, requests(g))
		}
	})
}
