package node

import (
	"context"
	"errors"
	"io"
	"iter"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node/internal/serve"
)

// streamClient opens and reads streams of the service "s" from a process on another node.
type streamClient struct {
	t       *testing.T
	box     *Mailbox
	service gen.ProcessID
}

func newStreamClient(t *testing.T, methods Methods, change ...func(*Config)) (*Node, streamClient) {
	a, b := twoNodes(t, change...)
	require.NoError(t, ServeMethods(a, "s", methods))
	return a, streamClient{t, mailbox(t, b, ""), gen.ProcessID{Name: "s", Node: a.name}}
}

func (c streamClient) open(request any) (pid gen.PID, err error) {
	err = c.box.Call(testContext(c.t), c.service, request, etf.OK(&pid))
	return pid, err
}

// readAll reads a stream to its end. It returns the number of items, and the final error, which is nil for eof.
func (c streamClient) readAll(request any) (n int, err error) {
	pid, err := c.open(request)
	for err == nil {
		var reply any
		if err = c.box.Call(testContext(c.t), pid, etf.Tuple{gen.Atom("next"), gen.Atom("infinity")}, &reply); err != nil || reply == gen.Atom("eof") {
			break
		}
		var items []any
		err = etf.Convert(reply, etf.OK(&items))
		n += len(items)
	}
	return n, err
}

func requireReleased(t *testing.T, n *Node) {
	t.Helper()
	require.Eventually(t, func() bool { return n.services.Usage() == serve.Usage{} && !n.services.Busy() }, patience, time.Millisecond)
}

func count(yield func(int) bool) {
	for i := 0; yield(i); i++ {
	}
}

// goexit is an item or an error that calls runtime.Goexit when it is encoded.
type goexit struct{}

func (goexit) Error() string            { return "goexit" }
func (goexit) MarshalETF() (any, error) { runtime.Goexit(); return nil, nil }

// No matter how the function fails, the reader must get an error rather than eof. The node allows only one stream and one
// worker, and both must be available again afterwards.
func TestFailedStreamFreesItsSlotAndWorker(t *testing.T) {
	t.Parallel()
	once := func(f func(yield func(any, error) bool)) Method {
		return Method{Workers: 1, Func: func() iter.Seq2[any, error] { return f }}
	}
	methods := Methods{
		"early_panic":  Method{Workers: 1, Func: func() iter.Seq[int] { panic("on fire") }},
		"early_goexit": Method{Workers: 1, Func: func() iter.Seq[int] { runtime.Goexit(); return nil }},
		"early_error":  Method{Workers: 1, Func: func() (iter.Seq[int], error) { return nil, errors.New("no") }},
		"panic":        once(func(func(any, error) bool) { panic("on fire") }),
		"goexit":       once(func(func(any, error) bool) { runtime.Goexit() }),
		"item":         once(func(yield func(any, error) bool) { yield(goexit{}, nil) }),
		"error":        once(func(yield func(any, error) bool) { yield(nil, goexit{}) }),
		"continues":    once(func(yield func(any, error) bool) { yield(nil, io.ErrClosedPipe); yield(1, nil) }),
		"reader":       Method{Workers: 1, Func: func() io.Reader { return struct{ io.Reader }{} }},
	}
	a, c := newStreamClient(t, methods, func(c *Config) { c.MaxStreams = 1 })
	for name := range methods {
		for range 3 {
			_, err := c.readAll(gen.Atom(name))
			require.Error(t, err, name)
			require.NotContains(t, err.Error(), "overloaded", name)
		}
	}
	requireReleased(t, a)
}

func TestMiddlewareCannotHideIncompleteStream(t *testing.T) {
	t.Parallel()
	type cancelKey struct{}
	var tries atomic.Int32
	failing := func(yield func(int, error) bool) { _ = yield(1, nil) && yield(0, errors.New("broken")) }
	a, c := newStreamClient(t, Methods{
		"canceled": func(ctx context.Context) iter.Seq[int] {
			return func(yield func(int) bool) { yield(1); ctx.Value(cancelKey{}).(context.CancelFunc)() }
		},
		"swallowed": func() iter.Seq2[int, error] { return failing },
		"repeated":  func() iter.Seq2[int, error] { return failing },
		"retried": func() (iter.Seq[int], error) {
			if tries.Add(1) == 1 {
				return nil, errors.New("not yet")
			}
			return func(yield func(int) bool) { yield(1) }, nil
		},
	}, func(c *Config) {
		c.MaxStreams = 1
		c.Middleware = []Middleware{func(ctx context.Context, call *CallInfo, next func(context.Context) error) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			switch err := next(context.WithValue(ctx, cancelKey{}, cancel)); call.Name {
			case "s:swallowed":
				return nil
			case "s:repeated", "s:retried":
				return next(ctx)
			default:
				return err
			}
		}}
	})
	for name, want := range map[gen.Atom]string{"canceled": "context canceled", "swallowed": "broken", "repeated": "can't be repeated", "retried": ""} {
		n, err := c.readAll(name)
		require.Equal(t, 1, n, name)
		if want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
	requireReleased(t, a)
}

// A reader can open a new stream while the function of its previous stream is still cleaning up.
func TestNewStreamWaitsForSlotOfClosedStream(t *testing.T) {
	t.Parallel()
	for _, workers := range []int{0, 1} { // 0 tests the MaxStreams limit, and 1 tests the Workers limit
		var running atomic.Int32
		a, c := newStreamClient(t, Methods{"count": Method{Workers: workers, Func: func() iter.Seq[int] {
			return func(yield func(int) bool) {
				defer running.Add(-1)
				if running.Add(1) == 1 {
					count(yield)
				}
			}
		}}}, func(c *Config) { c.MaxStreams = 1 + 100*workers })
		for range 100 {
			pid, err := c.open(gen.Atom("count"))
			require.NoError(t, err)
			require.NoError(t, c.box.Call(testContext(t), pid, etf.Tuple{gen.Atom("next"), gen.Atom("infinity")}, etf.OK(nil)), "only one function runs at a time")
			require.NoError(t, c.box.Exit(pid, gen.Atom("shutdown")))
		}
		requireReleased(t, a)
	}
}

func TestNextReturnsAtMostRequestedItems(t *testing.T) {
	t.Parallel()
	_, c := newStreamClient(t, Methods{"count": func() iter.Seq[gen.Atom] {
		return func(yield func(gen.Atom) bool) {
			count(func(i int) bool { return yield([]gen.Atom{"a", "b", "c"}[i%3]) })
		}
	}})
	pid, err := c.open(gen.Atom("count"))
	require.NoError(t, err)
	read := 0
	for i := range 200 {
		limit := []int{1, 1000, 7, 2}[i%4]
		var items []gen.Atom
		require.NoError(t, c.box.Call(testContext(t), pid, etf.Tuple{gen.Atom("next"), limit}, etf.OK(&items)))
		require.LessOrEqual(t, len(items), limit)
		for _, item := range items {
			require.Equal(t, []gen.Atom{"a", "b", "c"}[read%3], item)
			read++
		}
	}
}

func TestIdleStreamsCountTowardMemoryLimit(t *testing.T) {
	limit := debug.SetMemoryLimit(64 << 20)
	defer debug.SetMemoryLimit(limit)
	a, c := newStreamClient(t, Methods{"idle": func(ctx context.Context) iter.Seq[int] {
		return func(func(int) bool) { <-ctx.Done() }
	}})
	debug.SetMemoryLimit(limit)
	var err error
	opened := -1
	for ; err == nil; opened++ {
		_, err = c.open(gen.Atom("idle"))
	}
	require.ErrorContains(t, err, "overloaded")
	require.InDelta(t, (64<<20)/3/(32<<10), opened, 5)
	c.box.Close()
	requireReleased(t, a)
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
