package cluster

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/dnstest"
	"gonode/internal/testkit/freeport"
)

// TestVisitorsAndDrainingNodesPageNobody is the part of a normal day that needs nodes with an application.
func TestVisitorsAndDrainingNodesPageNobody(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		if !needs.Asked("minutes") {
			newShop(c, nil).visitorsAndDrainingNode()
			return
		}
		prom := startPrometheus(t, "2s")
		newShop(c, prom).visitorsAndDrainingNode()
		prom.sees(t, "gonode_ready")
		prom.clears(t)
	})
}

// TestNormalDayReportsNothing starts, restarts, replaces and stops nodes while Go nodes with different strategies are running.
// They must log no warning and report no problem, except for the one that still lists a stopped node. In `make test-all`,
// Prometheus scrapes them, and no alert may fire.
func TestNormalDayReportsNothing(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		var prom *prometheus
		if needs.Asked("minutes") {
			prom = startPrometheus(t, "2s")
			sendLateMessage(harness.NewCluster(t, c.Release), prom)
		}
		pager := newPager(t)
		dns := dnstest.Start(t)
		port := freeUDPPort(t)
		var quiet []*harness.Program
		for i, d := range []discoveryScenario{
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
			own, instance := harness.NewCluster(t, c.Release), fmt.Sprint("go", i)
			d.flags += pager.flag()
			if prom != nil {
				prom.scrape(own, instance)
			}
			quiet = append(quiet, d.run(own, instance))
		}

		// Run this scenario last. By the time it logs its warning, the other Go nodes would have logged theirs.
		listing := discoveryScenario{flags: "--strategy epmd --hosts shop2@127.0.0.1", connect: true}.run(c, "listing")
		harness.Eventually(t, "the node that stays listed causes a warning", func() bool { return warnings(listing) != nil })
		listing.Stop(syscall.SIGTERM)
		if prom != nil {
			prom.sees(t, `count(gonode_ready) == 5`)
			prom.clears(t)
		}
		for _, p := range quiet {
			p.Stop(syscall.SIGTERM)
			t.Logf("%s\n%s", p.Cmd.Args[2], &p.Stderr)
			require.Empty(t, warnings(p))
		}
		pager.check(t)
		require.Len(t, warnings(listing), 1)
		require.Contains(t, warnings(listing)[0], `msg="can't connect to node" node=shop2@127.0.0.1 peer=shop2@127.0.0.1`)
	})
}

// sendLateMessage sends a message to a node that has left cleanly.
func sendLateMessage(c *harness.Cluster, prom *prometheus) {
	t := c.T
	sender, mail := scrapedNode(c, prom, "sender"), c.Beam("mail")
	harness.Connect(t, sender, mail, c.Beam("web"))
	prom.sees(t, `gonode_node_blocked_processes{node="mail@127.0.0.1"}`)
	require.NoError(t, mail.Leave(harness.Context(t)))
	prom.sees(t, `sum(gonode_connections{instance="sender"}) == 1`)
	require.NoError(t, sender.Send(harness.Context(t), gen.ProcessID{Name: "mailer", Node: gen.Atom(mail.Name())}, "late"))
	prom.sees(t, `increase(gonode_lost_messages_total[1m]) > 0`)
}

// discoveryScenario describes how a Go node finds the Erlang nodes.
type discoveryScenario struct {
	flags   string           // for gonode run
	connect bool             // the Erlang nodes connect to the Go node themselves
	started func(*beam.Node) // optional: makes a new node discoverable
	emptied func()           // optional: called after the last node has stopped
}

// run starts a Go node, and then starts, restarts and stops two Erlang nodes. In between, it replaces and restarts another Go
// node, and probes the first one's port. The first Go node keeps running, and serves HTTP under the given instance name.
func (d discoveryScenario) run(c *harness.Cluster, instance string) *harness.Program {
	t := c.T
	address, socket := fmt.Sprintf("127.0.0.1:%d", freeport.Get()), httpSocket(c, instance)
	p := c.Gonode(fmt.Sprintf("run --name go@127.0.0.1 --listen %s --http unix:%s %s", address, socket, d.flags))
	harness.Eventually(t, "the Go node has started", func() bool { return strings.Contains(p.Stderr.String(), "HTTP server started") })
	metrics := c.Operator(socket).Metrics
	isChecked := func(name string) bool { return metrics()[`gonode_node_processes{node="`+name+`@127.0.0.1"}`] > 0 }
	deploy := func(name string) (stop func()) {
		api := c.Gonode("run --name " + name + "@127.0.0.1 --strategy local-epmd -O interval=200ms")
		harness.Eventually(t, "the health checks have found "+name, func() bool { return isChecked(name) })
		return func() {
			api.Stop(syscall.SIGTERM)
			harness.Eventually(t, "the health checks have lost "+name, func() bool { return !isChecked(name) })
		}
	}
	start := func(name string) *beam.Node {
		b := c.Beam(name)
		if !strings.Contains(d.flags, "--form") { // the Erlang nodes form their cluster themselves
			b.Eval(t, "[net_kernel:connect_node(N) || N <- ['shop1@127.0.0.1', 'shop2@127.0.0.1']]")
		}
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
		awaitShutdownMonitor(t, b)
		require.NoError(t, b.Leave(harness.Context(t)))
		p.Prints("down " + b.Name())
	}
	stopOld := deploy("api1")
	one, two := start("shop1"), start("shop2")
	stopNew := deploy("api2")
	stop(one)
	one = start("shop1")
	stopOld()
	stop(two)
	two = start("shop2")
	stopNew()
	deploy("api2") // this one keeps running, because it is an outage if the last application stops

	for range 10 {
		probe, err := net.Dial("tcp", address)
		require.NoError(t, err)
		require.NoError(t, probe.Close())
	}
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
