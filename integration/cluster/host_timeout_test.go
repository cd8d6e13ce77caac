package cluster

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/epmd"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/certtest"
	"gonode/node"
)

var hostTimeout = flag.String("host-timeout", "3s", "the setting for TestDeadHost; with never, the test only measures")

// A cluster with Erlang's default settings loses a host, and its node returns at a new address while the members keep sending
// to it. The test logs the times and the idle traffic for the benchmark. With -form-by nodes, it measures Erlang alone.
func TestDeadHost(t *testing.T) {
	needs.Long(t)
	eachNamedReleaseOf(t, harness.Newest(t), func(t *testing.T, h *namedHosts) {
		h.tickTime = 60
		names := map[string]int{"a": 1, "b": 2, "c": 3}
		a, b, c := h.start("a", 1, names), h.start("b", 2, names), h.start("c", 3, names)
		if *formBy == "nodes" {
			h.measureErlangAlone(a, b, c)
			return
		}
		g := h.former(h.list(a, 1, b, 2, c, 3), "--host-timeout", *hostTimeout)
		awaitMesh(t, []*beam.Node{a, b, c})
		awaitNames(t, []*beam.Node{a, b, c})
		for _, member := range []*beam.Node{a, c} {
			member.Eval(t, fmt.Sprintf(`gonode_test:stamp({nodedown, 'b@b.test'},
				fun() -> gen_server:call({cluster_events, 'g@%s'}, {subscribe, self()}, infinity) end)`, h.address(5)))
		}

		const pause = 10 * time.Second
		require.NoError(t, b.Stop())
		before := h.packets(5)
		time.Sleep(pause)
		t.Logf("each idle connection carried %.1f packets a second", float64(h.packets(5)-before)/3/pause.Seconds())
		require.NoError(t, b.Cont())
		require.NotContains(t, g.Stdout.String(), "nodedown")

		died := h.die(b, 2)
		h.list(a, 1, c, 3)
		t.Logf("Erlang subscribers had the nodedown after %v", lastStamp(t, a, c).Sub(died))
		g.Prints("nodedown.*net_tick_timeout") // the command prints what its Go subscription delivers
		t.Logf("the Go subscriber had it after at most %v", time.Since(died))
		if *hostTimeout == "never" {
			return
		}
		harness.Eventually(t, "the hint names the setting", func() bool { return strings.Contains(g.Stderr.String(), "host_timeout") })
		if h.release < "25" { // the new node would wait for net_ticktime
			return
		}

		for _, member := range []*beam.Node{a, c} { // these messages fill the send queue
			require.Equal(t, "[]", downs(t, member))
			member.Eval(t, `spawn(fun() ->
				[erlang:send({nobody, 'b@b.test'}, <<0:800000>>, [noconnect]) || _ <- lists:seq(1, 100)]
			end)`)
		}
		h.replace(a, c, func(b *beam.Node) { h.list(a, 1, b, 4, c, 3) })
	})
}

// die makes a node's host vanish, and returns when that happened.
func (h *hosts) die(b *beam.Node, host int) time.Time {
	h.unplug(host)
	defer b.Kill()
	return time.Now()
}

// replace starts another b on host 4, and checks that it takes the place of the first one once announce has been called.
func (h *namedHosts) replace(a, c *beam.Node, announce func(b *beam.Node)) *beam.Node {
	t := h.t
	a.Eval(t, `gonode_test:recorder(reasons), gonode_test:record(reasons, fun() -> net_kernel:monitor_nodes(true, [nodedown_reason]) end)`)
	for _, member := range []*beam.Node{a, c} {
		member.Eval(t, fmt.Sprintf(`[{ok, Old}, {ok, New}] = [inet:parse_address(A) || A <- [%q, %q]],
			inet_db:del_host(Old), inet_db:add_host(New, ["b.test"])`, h.address(2), h.address(4)))
	}
	options := h.options("b", 4, map[string]int{"a": 1, "b": 4, "c": 3})
	registered := timeRegistration(t, options)
	b := beam.Start(t, options)
	recordDowns(t, b)
	announce(b)
	all := []*beam.Node{b, a, c}
	awaitMesh(t, all)
	awaitNames(t, all)
	t.Logf("the node had rejoined with all names after %v, counted from its registration", time.Since(<-registered))
	require.NotContains(t, a.Eval(t, "gonode_test:recorded(reasons)"), "net_tick_timeout")
	require.NotContains(t, downs(t, a), c.Name())
	harness.Eval(t, b, "ok", "global:sync()")
	return b
}

// measureErlangAlone lets the nodes connect by themselves. b loses its host twice, and is replaced the first time.
func (h *namedHosts) measureErlangAlone(a, b, c *beam.Node) {
	poll := func(b *beam.Node) { b.Eval(h.t, "gonode_test:poller(['a@a.test', 'c@c.test'])") }
	poll(b)
	awaitMesh(h.t, []*beam.Node{a, b, c})
	awaitNames(h.t, []*beam.Node{a, b, c})
	h.die(b, 2)
	b = h.replace(a, c, poll)
	a.Eval(h.t, "gonode_test:stamp({nodedown, 'b@b.test'})")
	time.Sleep(rand.N(15 * time.Second)) // the phase of the ticks
	died := h.die(b, 4)
	h.t.Logf("Erlang subscribers had the nodedown after %v", lastStamp(h.t, a).Sub(died))
}

// packets returns the number of packets that a host has sent and received.
func (h *hosts) packets(i int) int {
	h.t.Helper()
	out, err := exec.Command("ip", "-n", h.name(i), "-s", "-j", "link", "show", "eth0").Output()
	require.NoError(h.t, err)
	var links []struct {
		Stats64 struct{ RX, TX struct{ Packets int } }
	}
	require.NoError(h.t, json.Unmarshal(out, &links))
	return links[0].Stats64.RX.Packets + links[0].Stats64.TX.Packets
}

// startGoNode starts a node in this process, whose sockets belong to a host.
func (h *hosts) startGoNode(i int, change ...func(*node.Config)) *node.Node {
	h.t.Helper()
	cfg := node.Config{Name: "go@" + h.address(i), Cookie: harness.Cookie, EPMD: epmd.None, Hidden: true}
	harness.Quietly(&cfg)
	require.NoError(h.t, beam.InNamespace(h.name(i), func() (err error) {
		cfg.Listener, err = net.Listen("tcp4", ":9100")
		return err
	}))
	cfg.Dial = func(ctx context.Context, address string) (nc net.Conn, err error) {
		err = beam.InNamespace(h.name(i), func() (err error) {
			nc, err = new(net.Dialer).DialContext(ctx, "tcp", address)
			return err
		})
		return nc, err
	}
	for _, f := range change {
		f(&cfg)
	}
	n, err := node.Start(h.t.Context(), cfg)
	require.NoError(h.t, err)
	h.t.Cleanup(func() { harness.Shutdown(h.t, n) })
	return n
}

func TestHostTimeoutClosesBothEnds(t *testing.T) {
	needs.Hosts(t)
	t.Parallel()
	for name, c := range map[string]struct{ tls, noRoute, sends bool }{
		"idle": {}, "TLS": {tls: true}, "no route": {noRoute: true}, "blocked write": {sends: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHosts(t, 2)
			ca := certtest.New(t)
			start := func(i int) *node.Node {
				return h.startGoNode(i, func(cfg *node.Config) {
					cfg.HostTimeout = node.MinHostTimeout
					if c.tls {
						harness.WithCert(ca, ca.Issue(fmt.Sprint(i, ".pem"), []string{h.address(i)}, certtest.IP(h.address(i))))(cfg)
					}
				})
			}
			a, b := start(1), start(2)
			about := map[string]*harness.EventLog{b.Name(): harness.WatchEvents(t, a), a.Name(): harness.WatchEvents(t, b)}
			require.NoError(t, a.Connect(harness.Context(t), b.Name()))

			if c.noRoute {
				h.ip("-n", h.name(1), "route", "flush", "dev", "eth0")
			}
			h.unplug(2)
			if c.sends {
				_ = a.Send(harness.Context(t), gen.ProcessID{Name: "nobody", Node: gen.Atom(b.Name())}, make([]byte, 8<<20)) // may be too late
			}
			for name, log := range about {
				harness.Eventually(t, name+" is down", func() bool { return len(log.Downs(name)) > 0 })
				require.ErrorIs(t, log.Downs(name)[0].Err, dist.ErrHostTimeout)
				require.Equal(t, dist.ReasonTickTimeout, log.Downs(name)[0].Reason)
			}
		})
	}
}
