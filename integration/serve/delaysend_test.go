package serve

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/node"
)

// With the socket option delay_send, an Erlang node holds back its last messages, and discards them when it disconnects.
func TestBusyCallerDoesNotGetDelaySend(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("a"), c.GoNode("go")
		echo := func(_ context.Context, n int) (int, error) { return n, nil }
		require.NoError(t, node.Serve(g, "echo", echo))
		require.NoError(t, g.Export("calc", "echo", echo))
		harness.Connect(t, g, b)
		harness.Eval(t, b, "{ok,[{delay_send,false}]}", `Go = '%s',
			[{ok, 1} = gen_server:call({echo, Go}, 1, infinity) || _ <- lists:seq(1, 500)],
			[1 = erpc:call(Go, calc, echo, [1]) || _ <- lists:seq(1, 500)],
			net_kernel:getopts(Go, [delay_send])`, g.Name())
	})
}

func TestCallerCanSetDelaySendAsInManual(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		blocks := manual.Blocks(harness.ReadFile(t, "docs/performance.md"), "erlang")
		require.Len(t, blocks, 1)
		const want = "{ok,[{delay_send,true}]}"
		b, g := c.Beam("a"), c.GoNode("go")
		harness.Connect(t, g, b)
		harness.Eval(t, b, want, "GoNode = '%s', ok = %s, net_kernel:getopts(GoNode, [delay_send])", g.Name(), blocks[0])

		later := c.GoNode("later")
		harness.Eval(t, b, "ok", "GoNode = new, %s", blocks[0])
		harness.Connect(t, later, b)
		harness.Eval(t, b, want, "net_kernel:getopts('%s', [delay_send])", later.Name())
	})
}
