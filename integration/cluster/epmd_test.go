package cluster

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/freeport"
	"gonode/node"
)

func TestDuplicateNameOnHostIsAnError(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		c.GoNode("go")
		_, err := c.TryGoNode("go")
		require.ErrorIs(t, err, epmd.ErrTaken)
		require.ErrorContains(t, err, "go")
	})
}

// A Go node registers again after epmd restarts, and its connections stay up.
func TestRegistersAgainAfterEPMDRestart(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go")
		w := harness.WatchEvents(t, g)
		harness.Connect(t, g, b)
		creation := g.Creation()

		c.EPMD.Kill()
		harness.Eval(t, b, "pong", "net_adm:ping('go@127.0.0.1')")
		require.NoError(t, c.EPMD.Restart(t.Context()))
		harness.Eventually(t, "the Go node is registered", func() bool { return strings.Contains(harness.Registered(t, c), "go") })
		require.Equal(t, creation, g.Creation())
		require.Equal(t, 1, w.Ups(b.Name()), "the connection is the first one")
		harness.Eval(t, c.Beam("late"), "pong", "net_adm:ping('go@127.0.0.1')")
	})
}

// Go nodes can replace epmd. Erlang nodes register with the Go node that embeds the epmd server, and when that node
// stops, another Go node takes over.
func TestEmbeddedEPMDServesErlangNodesAndFailsOver(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		c.EPMD.Kill()
		auto := func(cfg *node.Config) { cfg.EPMD = epmd.Auto }
		first, err := c.TryGoNode("first", auto)
		require.NoError(t, err)
		c.GoNode("second", auto)
		a, b := c.Beam("a"), c.Beam("b")
		harness.Verify(t, a, []harness.Claim{
			{"an Erlang node finds another one", "net_adm:ping('b@127.0.0.1')", "pong"},
			{"an Erlang node finds a Go node", "net_adm:ping('second@127.0.0.1')", "pong"},
			{"net_adm lists all names", `{ok, L} = net_adm:names({127,0,0,1}), lists:sort([N || {N, _} <- L])`, `["a","b","first","second"]`},
			{"the program epmd lists all names",
				`Epmd = filename:join([code:root_dir(), "erts-" ++ erlang:system_info(version), "bin", "epmd"]),
				lists:sort([N || ["name", N | _] <- [string:lexemes(L, " ") || L <- string:lexemes(os:cmd(Epmd ++ " -names"), "\n")]])`,
				`["a","b","first","second"]`},
		})

		harness.Shutdown(t, first)
		all := "a b second"
		if release, err := strconv.Atoi(c.Release); err == nil && release < 24 {
			all = "second" // before OTP 24, Erlang nodes don't register with a restarted epmd
		}
		harness.Eventually(t, "the second Go node serves the names", func() bool { return harness.Registered(t, c) == all })
		harness.Eval(t, b, "pong", "net_adm:ping('second@127.0.0.1')")
	})
}

// An Erlang node on another host finds a Go node that embeds epmd.
func TestEmbeddedEPMDIsReachableFromOtherHosts(t *testing.T) {
	c := newGossipCluster(t, "")
	run := c.gonode(2, "run --name go@"+c.hosts.address(2))
	harness.EvalWithin(t, c.beams[0], "pong", "net_adm:ping('go@%s')", c.hosts.address(2))
	run.Stop(syscall.SIGTERM)
}

// Nodes can connect without epmd if all of them listen on the same port (erl -erl_epmd_port).
func TestConnectsWithoutEPMD(t *testing.T) {
	needs.Loopbacks(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		port := freeport.Get()
		b := c.Beam("b", func(o *beam.Options) {
			o.Name, o.EPMDPort = "b@127.0.0.2", 0
			o.Args = []string{"-erl_epmd_port", strconv.Itoa(port)}
		})
		g := c.GoNode("go", func(cfg *node.Config) {
			cfg.EPMD = epmd.None
			cfg.Listen = "127.0.0.1:" + strconv.Itoa(port)
		})
		harness.Eval(t, b, "pong", "net_adm:ping('go@127.0.0.1')")
		harness.Eventually(t, "the Go node lists it", func() bool { return harness.NodeNames(g) == b.Name() })
		harness.Greeted(t, g, b)
		require.True(t, g.Disconnect(b.Name()))
		harness.Connect(t, g, b)
	})
}
