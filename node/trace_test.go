package node

import (
	"context"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

// The label reaches services, exported functions and message handlers, both locally and on other nodes.
func TestTraceLabelIsPropagated(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a, b := start(t, "a@127.0.0.1", port), start(t, "b@127.0.0.1", port)
	label := func(ctx context.Context) string {
		if label, ok := TraceLabel(ctx); ok {
			return etf.Format(label)
		}
		return "none"
	}
	received := make(chan string, 1)
	require.NoError(t, Serve(a, "label", func(ctx context.Context, _ any) (string, error) { return label(ctx), nil },
		OnMessage(func(ctx context.Context, _ any) { received <- label(ctx) })))
	require.NoError(t, a.Export("m", "label", label))
	relay := mailbox(t, b, "relay")
	for _, c := range []struct {
		ctx  context.Context
		want string
	}{
		{testContext(t), "none"},
		{WithTraceLabel(testContext(t), gen.Atom("x")), "x"},
		{WithTraceLabel(WithTraceLabel(testContext(t), 1), etf.Tuple{"y", 2}), `{<<"y">>,2}`},
	} {
		for _, n := range []*Node{a, b} {
			var got string
			to := gen.ProcessID{Name: "label", Node: a.name}
			require.NoError(t, n.Call(c.ctx, to, 1, etf.OK(&got)))
			require.Equal(t, c.want, got)
			require.NoError(t, n.RPC(c.ctx, a.Name(), "m", "label", &got))
			require.Equal(t, c.want, got)
			require.NoError(t, n.Send(c.ctx, to, 1))
			require.Equal(t, c.want, receive(t, received))

			// A mailbox passes on the label of the most recently received message.
			require.NoError(t, n.Send(c.ctx, gen.ProcessID{Name: "relay", Node: b.name}, 1))
			nextMessage(t, relay)
			require.NoError(t, relay.Send(testContext(t), to, 1))
			require.Equal(t, c.want, receive(t, received))
		}
	}
}
