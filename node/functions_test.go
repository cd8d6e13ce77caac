package node

import (
	"context"
	"errors"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

func TestRPCReturnsResultsAndExceptions(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	for name, fn := range map[string]any{
		"add":   func(x, y int) int { return x + y },
		"fail":  func() error { return errors.New("broken") },
		"panic": func() { panic("ouch") },
	} {
		require.NoError(t, b.Export("m", name, fn))
	}
	var sum int
	require.NoError(t, a.RPC(testContext(t), b.Name(), "m", "add", &sum, 2, 3))
	require.Equal(t, 5, sum)
	require.NoError(t, b.RPC(testContext(t), b.Name(), "m", "add", &sum, 4, 5), "on the same node")
	require.Equal(t, 9, sum)
	err := a.RPC(testContext(t), b.Name(), "m", "add", nil, 1)
	require.ErrorIs(t, err, ErrUndef)
	require.ErrorContains(t, err, "m:add/1 on b@127.0.0.1")
	err = a.RPC(testContext(t), b.Name(), "m", "panic", nil)
	e, ok := errors.AsType[*Exception](err)
	require.True(t, ok, "%v", err)
	require.Equal(t, etf.Tuple{gen.Atom("panic"), []byte("ouch")}, e.Reason)
	require.NotEmpty(t, e.Stack)
}

func TestCanceledRPCCancelsTheFunction(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	stopped := make(chan error, 1)
	ctx, cancel := context.WithCancel(t.Context())
	running := make(chan struct{})
	require.NoError(t, b.Export("m", "wait", func(ctx context.Context) {
		close(running)
		<-ctx.Done()
		stopped <- ctx.Err()
	}))
	go func() { <-running; cancel() }()
	require.ErrorIs(t, a.RPC(ctx, b.Name(), "m", "wait", nil), context.Canceled)
	require.ErrorIs(t, receive(t, stopped), context.Canceled)
}

func TestRPCToErlangNodesFunctionListsPeers(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	var nodes []string
	require.NoError(t, a.RPC(testContext(t), b.Name(), "erlang", "nodes", &nodes))
	require.Equal(t, []string{"a@127.0.0.1"}, nodes)
}

func TestCallThroughRexIsOverWhenItsReplyArrives(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	n := start(t, "a@127.0.0.1", port, func(c *Config) { c.MaxCalls = 1 })
	require.NoError(t, n.Export("m", "f", func() int { return 7 }))
	caller := start(t, "b@127.0.0.1", port, func(c *Config) { c.MeshInterval = -1 })
	rex := gen.ProcessID{Name: "rex", Node: n.name}
	request := etf.Tuple{gen.Atom("call"), gen.Atom("m"), gen.Atom("f"), etf.List{}, gen.Atom("user")}
	for range 2000 {
		var result any
		require.NoError(t, caller.Call(t.Context(), rex, request, &result))
		require.EqualValues(t, 7, result)
	}
}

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
