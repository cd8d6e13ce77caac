package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/internal/cluster/ask"
	"gonode/internal/cluster/form"
	"gonode/node"
)

// newAsker starts a hidden Go node called go, which runs only the requests of the test.
func newAsker(c *harness.Cluster) ask.Asker {
	g := c.GoNode("go", func(cfg *node.Config) { cfg.Hidden = true })
	return ask.Asker{RPC: g.RPC, Self: g.Name()}
}

// askToConnect makes a new Go node send a form.Connect request, and returns a channel for the form.Answer.
func askToConnect(t *testing.T, c *harness.Cluster, from *beam.Node, to ...string) <-chan any {
	t.Helper()
	asker := newAsker(c)
	request := &form.Connect{From: from.Name(), To: named(to...)}
	answers := make(chan any, 1)
	go func() { // exits when the request has finished
		answer, err := asker.Ask(t.Context(), request)
		assert.NoError(t, err)
		answers <- answer
	}()
	return answers
}

// A node joins while it has a hidden connection to b, which another Go node has asked for. If global learned b's names from a
// during that time, it would monitor them over that connection, and forget them when it closes.
func TestJoinDuringHiddenConnectionLosesNoGlobalName(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, b, slow, newNode := c.Beam("a"), c.Beam("b"), c.Beam("slow"), c.Beam("new")
		nodes := []*beam.Node{a, b, slow, newNode}
		for _, n := range nodes {
			recordDowns(t, n)
		}
		harness.Eval(t, a, "true", "net_kernel:connect_node('b@127.0.0.1')")
		awaitNames(t, []*beam.Node{a, b})
		harness.Eval(t, newNode, "true", "net_kernel:hidden_connect_node('b@127.0.0.1')")
		require.NoError(t, slow.Stop()) // the join lasts until this node continues

		answers := askToConnect(t, c, newNode, "a", "b", "slow")
		harness.EvalWithin(t, newNode, "['a@127.0.0.1']", "nodes()")
		newNode.Eval(t, "gonode_test:wait(fun() -> length(global:registered_names()) > 1 end, 500)") // time for global to act
		harness.Eval(t, newNode, "true", "erlang:disconnect_node('b@127.0.0.1')")
		require.NoError(t, slow.Cont())
		harness.Receive(t, answers)
		awaitMesh(t, nodes)
		awaitNames(t, nodes)
	})
}

// The request is repeated for as long as the application keeps its hidden connection, so it must not delay registrations.
func TestJoinTakesNoLockForLastingHiddenConnection(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, _ := c.Beam("a"), c.Beam("b")
		harness.Eval(t, a, "true", "net_kernel:hidden_connect_node('b@127.0.0.1')")
		harness.Eval(t, a, "1", "erlang:trace_pattern({global, set_lock, 3}, true, [call_count])")
		answer := harness.Receive(t, askToConnect(t, c, a, "b")).(form.Answer)
		require.Equal(t, named("b"), answer.Failed)
		harness.Eval(t, a, "{call_count,0}", "erlang:trace_info({global, set_lock, 3}, call_count)")
	})
}

// A node that has connected counts as reached, even if it leaves while the request still holds global's lock.
func TestJoinReportsNodeThatLeavesAfterwardsAsReached(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		noReconnects := func(o *beam.Options) {
			o.Args = append(o.Args, "-connect_all", "false", "-kernel", "dist_auto_connect", "never")
		}
		a, _ := c.Beam("a", noReconnects), c.Beam("b", noReconnects)
		a.Eval(t, `Tracer = spawn(fun() -> receive {trace, _, call, _} -> erlang:disconnect_node('b@127.0.0.1') end end),
			{module, timer} = code:ensure_loaded(timer),
			1 = erlang:trace_pattern({timer, sleep, 1}, [{[500], [], []}], [global]),
			erlang:trace(new, true, [call, {tracer, Tracer}])`)
		answer := harness.Receive(t, askToConnect(t, c, a, "b")).(form.Answer)
		require.Equal(t, named("b"), answer.Reached)
		harness.EvalWithin(t, a, "[]", "nodes()")
	})
}
