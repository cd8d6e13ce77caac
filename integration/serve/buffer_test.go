package serve

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/certtest"
	"gonode/node"
)

// bufferAfter is an Erlang expression that fetches a number of binaries of 1 MiB from a Go node, and then returns the size of
// its own receive buffer for that node.
const bufferAfter = `Go = '%s', [erpc:call(Go, calc, mebibyte, []) || _ <- lists:seq(1, %d)], pong = net_adm:ping(Go),
	{ok, [{buffer, Size}]} = net_kernel:getopts(Go, [buffer]), Size`

// startSource starts a hidden Go node for bufferAfter, and connects it to b.
func startSource(t *testing.T, c *harness.Cluster, b *beam.Node, name string, change ...func(*node.Config)) *node.Node {
	g := c.GoNode(name, append(change, func(cfg *node.Config) { cfg.Hidden = true })...)
	require.NoError(t, g.Export("calc", "mebibyte", func() []byte { return make([]byte, 1<<20) }))
	harness.Connect(t, g, b)
	return g
}

func TestBufferIsRaisedOnlyOnBusyConnections(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("a")
		busy := startSource(t, c, b, "busy")
		harness.Eval(t, b, "true", bufferAfter+" < 49152", busy.Name(), 0)
		harness.EvalWithin(t, b, strconv.FormatBool(c.Release >= "25"), bufferAfter+" =:= 49152", busy.Name(), 8)

		off := startSource(t, c, b, "off", func(cfg *node.Config) { cfg.KeepPeerBuffer = true })
		harness.Eval(t, b, "true", bufferAfter+" < 49152", off.Name(), 8)

		tuned := startSource(t, c, b, "tuned")
		harness.Eval(t, b, "ok", "net_kernel:setopts('%s', [{buffer, 100000}])", tuned.Name())
		harness.Eval(t, b, "100000", bufferAfter, tuned.Name(), 8)

		// If the Erlang node never responds to the request, calls and shutdown must still work.
		stuck := startSource(t, c, b, "stuck")
		harness.Eval(t, b, "ok", "sys:suspend(net_kernel)")
		harness.Eval(t, b, "8", "length([erpc:call('%s', calc, mebibyte, []) || _ <- lists:seq(1, 8)])", stuck.Name())
		harness.Shutdown(t, stuck)
		harness.Eval(t, b, "ok", "sys:resume(net_kernel)")
		harness.RequireQuiet(t, b)
	})
}

func TestBufferIsRaisedWithTLS(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release < "25" {
			return // older releases are left alone
		}
		ca := certtest.New(t)
		cert := ca.Issue("node.pem", []string{"127.0.0.1"}, certtest.IP("127.0.0.1"))
		b := c.Beam("a", harness.MutualTLS(ca, cert))
		g := startSource(t, c, b, "go", harness.WithCert(ca, cert))
		require.NoError(t, g.Export("calc", "page", func() []byte { return make([]byte, 32<<10) }))
		harness.EvalWithin(t, b, strconv.FormatBool(c.Release < "29"),
			"[erpc:call('%s', calc, page, []) || _ <- lists:seq(1, 100)], "+bufferAfter+" =:= 65536", g.Name(), g.Name(), 0)
		harness.EvalWithin(t, b, "65536", bufferAfter, g.Name(), 4)
	})
}
