package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/freeport"
	"gonode/strategy"
	"gonode/strategy/form"
)

// lenient turns prevent_overlapping_partitions off, and gives connection attempts more time than the tests need.
func lenient(o *beam.Options) {
	o.Args = slices.Concat(o.Args, []string{"-kernel", "prevent_overlapping_partitions", "false", "-kernel", "net_setuptime", "60"})
}

// A new node's packets to one member are dropped for a few seconds. If it joined meanwhile, global would use the hidden connection
// that its probe is still opening, and lose that member's names when the connection closes.
func TestLenientNodeJoinsOnlyAfterItsProbeHasEnded(t *testing.T) {
	eachReleaseOnHosts(t, needs.Erlang(t), func(t *testing.T, on network) {
		h := newFormHosts(t, on, 3, 3, func(h *formHosts) string {
			h.change = lenient
			return ""
		})
		start := h.stopLast()
		h.cut(1, 3)

		harness.Eval(t, start(), "false", `true = gonode_test:wait(fun() -> element(1, net_kernel:node_info('%s')) =:= ok end),
			gonode_test:wait(fun() -> nodes() =/= [] end, 4500)`, h.names[0])
		h.heal(1, 3)
		h.awaitSizes(3)
		h.settle()
		requireSteady(t, h.nodes)
	})
}

// A probe that waits for an earlier attempt still finds out why the nodes can't connect.
func TestProbeThatWaitsForAttemptHasReason(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		port := freeport.Get()
		a := c.Beam("a", lenient, func(o *beam.Options) {
			o.Args = append(o.Args, "-epmd_module", "gonode_address")
			o.Env = []string{fmt.Sprintf("GONODE_PORTS=a=%d b=%d", port, harness.BlockedPort(t))}
		})
		g := c.GoNode("go", formingAt([]strategy.Node{{Name: a.Name(), Address: fmt.Sprint("127.0.0.1:", port)}}))
		harness.Eventually(t, "the Go node is connected", func() bool { return harness.NodeNames(g) == a.Name() })
		harness.Eval(t, a, "true", `spawn(net_kernel, hidden_connect_node, ['b@127.0.0.1']),
			gonode_test:wait(fun() -> element(1, net_kernel:node_info('b@127.0.0.1')) =:= ok end)`)

		probe := form.Request{Kind: form.Probe, From: a.Name(), To: named("b")}
		answer, err := form.Asker{RPC: g.RPC, Self: g.Name()}.Ask(t.Context(), probe)
		require.NoError(t, err)
		require.Empty(t, answer.Failed, "the attempt is still running")
		require.Contains(t, answer.Reason, "doesn't answer")
	})
}
