package cluster

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/dnstest"
)

// TestNormalOperationLogsNoWarning starts, restarts and stops Erlang nodes while Go nodes with different strategies
// are running. Only the Go node that still lists a stopped node may log a warning.
func TestNormalOperationLogsNoWarning(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		dns := dnstest.Start(t)
		port := freeUDPPort(t)
		var quiet []*harness.Program
		for _, d := range []discoveryScenario{
			{flags: "--strategy local-epmd -O interval=200ms"},
			{flags: "--strategy local-epmd -O interval=200ms --form"},
			{
				flags: fmt.Sprintf("--strategy gossip -O interfaces=127.0.0.1 -O interval=3s -O port=%d", port),
				started: func(b *beam.Node) {
					harness.Eval(t, b, "ok", "gonode_gossip:start(#{port => %d, interface => {127, 0, 0, 1}, interval => 200})", port)
				},
			},
			{
				flags:   "--strategy dns -O query=shop.test. -O 'basename=shop*' -O interval=200ms -O server=" + dns.Addr(),
				started: func(*beam.Node) { dns.Set(t, "shop.test. 0 IN A 127.0.0.1") },
				emptied: func() { dns.Set(t) },
			},
		} {
			quiet = append(quiet, d.run(harness.NewCluster(t, c.Release)))
		}

		// Run this scenario last. By the time it logs its warning, the other Go nodes would have logged theirs.
		listing := discoveryScenario{flags: "--strategy epmd --hosts shop2@127.0.0.1", connect: true}.run(c)
		harness.Eventually(t, "the node that stays listed causes a warning", func() bool { return warnings(listing) != nil })
		for _, p := range quiet {
			p.Stop(syscall.SIGTERM)
			t.Logf("%s\n%s", p.Cmd.Args[2], &p.Stderr)
			require.Empty(t, warnings(p))
		}
		listing.Stop(syscall.SIGTERM)
		require.Len(t, warnings(listing), 1)
		require.Contains(t, warnings(listing)[0], `msg="can't connect to node" node=shop2@127.0.0.1 peer=shop2@127.0.0.1`)
	})
}

// discoveryScenario describes how a Go node finds the Erlang nodes.
type discoveryScenario struct {
	flags   string           // for gonode run
	connect bool             // the Erlang nodes connect to the Go node themselves
	started func(*beam.Node) // optional: makes a new node discoverable
	emptied func()           // optional: called after the last node has stopped
}

// run starts a Go node, and then starts, restarts and stops two Erlang nodes. The Go node keeps running.
func (d discoveryScenario) run(c *harness.Cluster) *harness.Program {
	t := c.T
	p := c.Gonode("run --name go@127.0.0.1 " + d.flags)
	harness.Eventually(t, "the Go node has started", func() bool { return strings.Contains(p.Stderr.String(), "node started") })
	start := func(name string) *beam.Node {
		b := c.Beam(name)
		if d.started != nil {
			d.started(b)
		}
		if d.connect {
			harness.EvalWithin(t, b, "true", "net_kernel:connect_node('go@127.0.0.1')")
		}
		p.Prints("up +" + name + "@")
		return b
	}
	stop := func(b *beam.Node) {
		require.NoError(t, b.Leave(harness.Context(t)))
		p.Prints("down " + b.Name())
	}
	one, two := start("shop1"), start("shop2")
	stop(one)
	one = start("shop1")
	stop(two)
	two = start("shop2")

	shell := c.Beam("remsh", harness.Hidden)
	harness.EvalWithin(t, shell, "[true,true]", "[net_kernel:connect_node(N) || N <- ['shop1@127.0.0.1', 'go@127.0.0.1']]")
	shell.Halt()

	stop(one)
	stop(two)
	if d.emptied != nil {
		d.emptied()
	}
	return p
}

// warnings returns the lines that a program has logged at level Warn or above.
func warnings(p *harness.Program) []string {
	return regexp.MustCompile(`level=(WARN|ERROR).*`).FindAllString(p.Stderr.String(), -1)
}

func freeUDPPort(t *testing.T) int {
	t.Helper()
	pc, err := net.ListenPacket("udp4", "127.0.0.1:0")
	require.NoError(t, err)
	defer pc.Close()
	return pc.LocalAddr().(*net.UDPAddr).Port
}
