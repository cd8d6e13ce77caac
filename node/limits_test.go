package node

import (
	"context"
	"iter"
	"runtime/debug"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
)

func TestOversizedMessageDoesNotCloseConnection(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, func(c *Config) { c.MaxFrame = 1 << 20 })
	require.NoError(t, Serve(a, "length", func(_ context.Context, data []byte) (int, error) { return len(data), nil }))
	require.NoError(t, a.Export("m", "blob", func() []byte { return make([]byte, 3<<20) }))
	record(t, a, "actor")
	box := mailbox(t, a, "box")
	require.NoError(t, b.Connect(testContext(t), a.Name()))

	deep := any(gen.Atom("nil"))
	for range 9_990 { // close to the depth limit, leaving room for the tuples that calls and Ergo add
		deep = etf.Tuple{deep}
	}
	large := make([]byte, 2<<20)
	for _, name := range []gen.Atom{"length", "actor", "box"} {
		to := gen.ProcessID{Name: name, Node: a.name}
		require.ErrorContains(t, b.Call(testContext(t), to, large, etf.OK(nil)), "too large: the limit (max_frame) is 1048576", name)
		require.NoError(t, b.Send(testContext(t), to, large))
	}
	require.ErrorContains(t, b.RPC(testContext(t), a.Name(), "m", "blob", nil), "too large")
	require.NoError(t, b.Send(testContext(t), gen.ProcessID{Name: "box", Node: a.name}, deep))
	m := nextMessage(t, box)
	require.Equal(t, deep, m.Body)

	var length int
	require.NoError(t, b.Call(testContext(t), gen.ProcessID{Name: "length", Node: a.name}, large[:1000], etf.OK(&length)))
	require.Equal(t, 1000, length)
	require.EqualValues(t, 1, a.Past(b.Name()).Connects)
	require.Len(t, a.Nodes(), 1)
}

func TestMaxFrameShrinksWithMemoryLimit(t *testing.T) {
	limit := debug.SetMemoryLimit(128 << 20)
	defer debug.SetMemoryLimit(limit)
	a, b := twoNodes(t)
	debug.SetMemoryLimit(limit)
	require.NoError(t, Serve(a, "length", func(_ context.Context, data []byte) (int, error) { return len(data), nil }))
	to := gen.ProcessID{Name: "length", Node: a.name}
	require.NoError(t, b.Call(testContext(t), to, make([]byte, 15<<20), nil))
	require.ErrorContains(t, b.Call(testContext(t), to, make([]byte, 17<<20), etf.OK(nil)), "too large: the limit (max_frame) is 16777216")
	require.Len(t, a.Nodes(), 1)
}

func TestStreamsAreRefusedWhileUnreadItemsExceedLimit(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, func(c *Config) { c.maxUnread = 1 << 20 })
	require.NoError(t, ServeMethods(a, "images", Methods{"all": func() iter.Seq[[]byte] {
		return func(yield func([]byte) bool) {
			for yield(make([]byte, 2<<20)) {
			}
		}
	}}))
	reader := mailbox(t, b, "")
	open := func(stream *gen.PID) error {
		return reader.Call(testContext(t), gen.ProcessID{Name: "images", Node: a.name}, gen.Atom("all"), etf.OK(stream))
	}
	var first gen.PID
	require.NoError(t, open(&first))
	require.Eventually(t, func() bool { return a.services.Usage().StreamBytes > 0 }, patience, time.Millisecond)
	require.ErrorContains(t, open(new(gen.PID)), "overloaded")

	require.NoError(t, reader.Exit(first, gen.Atom("shutdown")))
	require.Eventually(t, func() bool { return a.services.Usage().StreamBytes == 0 }, patience, time.Millisecond)
	require.NoError(t, open(new(gen.PID)))
}
