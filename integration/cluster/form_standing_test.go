package cluster

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/internal/cluster/form"
	"gonode/node"
)

// Two Go nodes give fixed responses to the library's real code, on a node whose application is waiting.
func TestStandingCombinesResponsesOfGoNodes(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		b := c.Beam("a", c.library)
		b.Eval(t, "gonode_events_stage:record(waiting, gonode_events, {ok, shop})")
		var responses [2]atomic.Value
		for i, name := range []string{"go1", "go2"} {
			n := c.GoNode(name, harness.Quietly)
			require.NoError(t, n.Export("cluster_events", "await_cluster", func(bool) any { return responses[i].Load() }))
			require.NoError(t, n.Export("cluster_events", "await_first", func() any { return standing(form.StateFirst, nil) }))
			harness.Connect(t, n, b)
		}

		first, notFormed := standing(form.StateFirst, nil), standing(form.StateNotFormed, nil)
		const tooFew = "{too_few_nodes,[],['a@127.0.0.1']}"
		for _, test := range []struct {
			one, other   etf.Tuple
			expect, want string
		}{
			{notFormed, notFormed, "1", "{not_formed,[],[]}"},
			{notFormed, standing(form.StateUnknown, nil), "1", "{unknown,[],['go2@127.0.0.1']}"},
			{notFormed, standing(form.StateUnknown, nil, "x"), "2", "{unknown,[],[x]}"},
			{first, standing(form.StateUnknown, nil, "x"), "1", "{first,[],[]}"},
			{first, standing(form.StateWaiting, nil, "x"), "2", "{waiting,[],[x]}"},
			{standing(form.StateWaiting, nil, "y"), standing(form.StateWaiting, []etf.Atom{"p"}, "x"), "1", "{waiting,[p],[x,y]}"},
			{first, first, "2", tooFew},
			{first, first, "infinity", tooFew},

			// The node has joined only other applications, so its own is first.
			{standing(form.StateJoined, nil), notFormed, "1", "{first,[],[]}"},
			{standing(form.StateJoined, nil), notFormed, "2", tooFew},
		} {
			responses[0].Store(test.one)
			responses[1].Store(test.other)
			harness.Eval(t, b, test.want, "gonode_events_standing:check(['go1@127.0.0.1', 'go2@127.0.0.1'], {ok, shop}, %s)", test.expect)
		}
	})
}

func TestWaitingNodeLeavesThePeersInItsStanding(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		n := c.GoNode("go", harness.Quietly, func(cfg *node.Config) { cfg.Hidden = true })
		require.NoError(t, n.Export("cluster_events", "await_cluster", func(bool) any {
			return standing(form.StateWaiting, []etf.Atom{"peer@127.0.0.1"}, "x")
		}))
		c.Beam("peer")
		b := c.start("a", "#{basename => go}")
		harness.Connect(t, n, b)
		harness.Eval(t, b, "ok", "true = net_kernel:connect_node('peer@127.0.0.1'), global:sync()")
		requireHoldup(t, b, "{waiting_for,[x]}")
		harness.EvalWithin(t, b, "[]", "nodes()")
	})
}

func standing(state form.StandingState, peers []etf.Atom, holdups ...etf.Atom) etf.Tuple {
	return etf.Tuple{etf.Atom(state), append([]etf.Atom{}, peers...), append([]etf.Atom{}, holdups...)}
}

// Neither the new node nor its Go node knows of the member, so only bootstrap_expect can prevent a second cluster.
func TestBootstrapExpectHoldsNodeThatIsCutOffWithItsGoNode(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		c.GoNode("near", forming(named("member")...))
		member := c.start("member", "#{basename => near}")
		harness.Eval(t, member, "ok", "gonode_booter:await(shop, infinity)")
		harness.Eval(t, member, "yes", "global:register_name(billing, spawn(timer, sleep, [infinity]))")

		far := c.GoNode("far", forming(named("new")...))
		newNode := c.start("new", "#{basename => far, bootstrap_expect => 2}")
		requireBootHoldup(t, newNode, "shop", "{too_few_nodes,['new@127.0.0.1']}")

		var repaired node.Config
		forming(named("member", "new")...)(&repaired)
		require.NoError(t, far.Discovery().Reconfigure(repaired.Topologies, repaired.Prune, 0))
		harness.Eval(t, newNode, "[billing]", "ok = gonode_booter:await(shop, infinity), global:registered_names()")
	})
}
