package cluster

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/freeport"
	"gonode/node"
	"gonode/strategy"
)

// A node refuses another one for a long time, and then allows it. Neither of them restarts.
func TestFormJoinsNodeOnceItIsAllowed(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		nodes := []*beam.Node{c.Beam("a"), c.Beam("b"), c.Beam("c")}
		for _, b := range nodes {
			recordDowns(t, b)
		}
		harness.Eval(t, nodes[0], "ok", "net_kernel:allow(['b@127.0.0.1', 'g@127.0.0.1'])")
		g := c.GoNode("g", forming(named("a", "b", "c")...), harness.Quietly)
		awaitFailedPair(t, g)
		awaitManyRetries(t, g)

		harness.Eval(t, nodes[0], "ok", "net_kernel:allow(['c@127.0.0.1'])")
		t.Logf("the cluster was complete %v after the node was allowed", awaitMesh(t, nodes))
		requireSteady(t, nodes)
	})
}

// The link between a and c is down for a long time, except for a moment in which it accepts one TCP connection.
func TestFormJoinsPairAfterBriefRecovery(t *testing.T) {
	needs.Long(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		portA, portB, portC, closedPort := freeport.Get(), freeport.Get(), freeport.Get(), freeport.Get()
		view := func(a, c int) string { return fmt.Sprintf("a=%d b=%d c=%d", a, portB, c) }
		start := func(name, ports string) *beam.Node {
			b := c.Beam(name, func(o *beam.Options) {
				o.Args = []string{"-epmd_module", "gonode_address"}
				o.Env = []string{"GONODE_PORTS=" + ports}
			})
			recordDowns(t, b)
			return b
		}
		repaired := view(portA, portC)
		nodes := []*beam.Node{start("a", view(portA, closedPort)), start("b", repaired), start("c", view(closedPort, portC))}
		var listed []strategy.Node
		for i, port := range []int{portA, portB, portC} {
			listed = append(listed, strategy.Node{Name: nodes[i].Name(), Address: fmt.Sprint("127.0.0.1:", port)})
		}
		g := c.GoNode("g", formingAt(listed), harness.Quietly)
		awaitFailedPair(t, g)
		acceptOnce(t, closedPort)
		awaitManyRetries(t, g)

		for _, b := range nodes {
			harness.Eval(t, b, "true", `os:putenv("GONODE_PORTS", "%s")`, repaired)
		}
		t.Logf("the cluster was complete %v after the link was repaired", awaitMesh(t, nodes))
		requireSteady(t, nodes)
	})
}

// acceptOnce opens a port until it has accepted one connection.
func acceptOnce(t *testing.T, port int) {
	t.Helper()
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	require.NoError(t, err)
	defer listener.Close()
	context.AfterFunc(harness.Context(t), func() { listener.Close() })
	conn, err := listener.Accept()
	require.NoError(t, err)
	conn.Close()
}

func awaitFailedPair(t *testing.T, g *node.Node) {
	t.Helper()
	harness.Eventually(t, "the Go node reports a pair that can't connect", func() bool {
		status := g.Discovery().Sources()[0].Form
		return status != nil && len(status.Apart) > 0
	})
}

// awaitManyRetries waits until a failed pair has been retried so often that a delay that kept doubling would exceed harness.Patience.
func awaitManyRetries(t *testing.T, g *node.Node) {
	t.Helper()
	const retries, directions = 11, 2
	enough := requests(g) + retries*directions
	harness.Eventually(t, "the Go node keeps retrying the pair", func() bool { return requests(g) >= enough })
}

// A member that has run out of ports fails every probe, in both directions. The reason names that member's fault.
func TestFormNamesMemberThatIsOutOfPorts(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		members := []*beam.Node{c.Beam("a"), c.Beam("full", func(o *beam.Options) { o.Args = []string{"+Q", "1024"} })}
		g := c.GoNode("g", forming(named("a", "full", "new")...), harness.Quietly)
		awaitMesh(t, members)
		harness.Eval(t, members[1], "{error,system_limit}", `Caller = self(),
			spawn(fun() -> Caller ! lists:last([gen_udp:open(0) || _ <- lists:seq(1, 1100)]), timer:sleep(infinity) end),
			receive Last -> Last end`)

		newNode := c.Beam("new")
		harness.Eventually(t, "the Go node names the cause", func() bool {
			pairs := g.Discovery().Explain(newNode.Name()).Apart
			return len(pairs) == 1 && strings.Contains(pairs[0].Reason, "port table")
		})
	})
}
