package node_test

import (
	"context"
	"io"
	"iter"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// These tests use synctest's fake clock, so that a busy machine doesn't make a function count as slow.

// withInlinePair runs test with two nodes whose connection is idle and ready to run functions inline. isInline reports
// whether the calling function is running in n's receive loop, in which case n doesn't receive a message from peer.
func withInlinePair(t *testing.T, test func(t *testing.T, n *node.Node, peer *nodetest.Peer, isInline func() bool), change ...func(*node.Config)) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t, change...)
		synctest.Wait()
		peer.RPC("erlang", "node") // the first call moves the receive loop from dist.Conn.Serve to another goroutine
		synctest.Wait()
		test(t, n, peer, func() bool {
			before := n.Stats().Undelivered
			peer.Send("nobody", 1)
			time.Sleep(time.Microsecond) // too short for another goroutine to take over the loop
			return n.Stats().Undelivered == before
		})
	})
}

func TestOnlyEligibleCallsRunInline(t *testing.T) {
	var onCall func()
	withMiddleware := func(c *node.Config) {
		c.Middleware = []node.Middleware{func(ctx context.Context, _ *node.CallInfo, next func(context.Context) error) error {
			onCall()
			return next(ctx)
		}}
	}
	withInlinePair(t, func(t *testing.T, n *node.Node, peer *nodetest.Peer, isInline func() bool) {
		middleware := make(chan bool, 100)
		onCall = func() { middleware <- isInline() }
		handle := func(context.Context, []byte) (bool, error) { return isInline(), nil }
		cast := make(chan bool)
		methods := node.Methods{
			"plain":  isInline,
			"marked": node.Method{Func: isInline, Inline: true},
			"pooled": node.Method{Func: isInline, Inline: true, Workers: 1},
			"notify": node.Method{Func: func() { cast <- isInline() }, Inline: true},
			"stream": func() iter.Seq[bool] { return slices.Values([]bool{isInline()}) },
		}
		require.NoError(t, node.Serve(n, "plain", handle))
		require.NoError(t, node.Serve(n, "inline", handle, node.Inline()))
		require.NoError(t, node.Serve(n, "serial", handle, node.Inline(), node.Workers(1)))
		require.NoError(t, node.ServeMethods(n, "some", methods))
		require.NoError(t, node.ServeMethods(n, "all", methods, node.Inline()))

		for _, row := range []struct {
			service string
			request any
			inline  bool
		}{
			{"plain", `""`, false},
			{"inline", `""`, true},
			{"inline", make([]byte, 100<<10), false},
			{"serial", `""`, true},
			{"some", ":plain", false},
			{"some", ":marked", true},
			{"some", ":pooled", true},
			{"all", ":plain", true},
		} {
			peer.Call(row.service, row.request).Returns(etf.Tuple{gen.Atom("ok"), row.inline})
			require.Equal(t, row.inline, <-middleware, row.service)
			synctest.Wait()
		}
		peer.Stream("all", ":stream").Returns("[false]")
		peer.Cast("some", ":notify")
		require.False(t, <-cast)
		var inline bool
		require.NoError(t, n.Call(t.Context(), gen.Atom("inline"), "", etf.OK(&inline)))
		require.False(t, inline, "a call from the same node")
	}, withMiddleware)
}

func TestStreamingFunctionCannotBeInline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		for key, f := range map[string]any{
			"download":     func() iter.Seq[int] { return nil },
			"upload(data)": func(io.Reader) {},
		} {
			err := node.ServeMethods(n, "refused", node.Methods{key: node.Method{Func: f, Inline: true}})
			require.ErrorContains(t, err, "a function that takes or returns a stream can't be Inline")
		}
	})
}

func TestInlineFunctionMayBlockPanicOrCallBack(t *testing.T) {
	withInlinePair(t, func(t *testing.T, n *node.Node, peer *nodetest.Peer, isInline func() bool) {
		require.NoError(t, peer.Node.Export("calc", "double", func(i int) int { return 2 * i }))
		blocked, canceled := make(chan struct{}), make(chan struct{})
		inline := func(f func(context.Context) (int, error)) node.Method {
			return node.Method{Inline: true, Workers: 1, Func: func(ctx context.Context) (int, error) {
				assert.True(t, isInline())
				return f(ctx)
			}}
		}
		require.NoError(t, node.ServeMethods(n, "odd", node.Methods{
			"quick":  func() int { return 1 },
			"panic":  inline(func(context.Context) (int, error) { panic("no") }),
			"goexit": inline(func(context.Context) (int, error) { runtime.Goexit(); return 0, nil }),
			"call_back": inline(func(ctx context.Context) (result int, err error) {
				err = n.RPC(ctx, peer.Name(), "calc", "double", &result, 21)
				return result, err
			}),
			"block": inline(func(ctx context.Context) (int, error) {
				blocked <- struct{}{}
				<-ctx.Done()
				canceled <- struct{}{}
				return 0, nil
			}),
		}))
		stillWorks := func() {
			peer.Call("odd", ":quick").Returns("{:ok, 1}")
			synctest.Wait()
		}

		for range 2 { // the second round checks that each function's only worker was freed
			peer.Call("odd", ":panic").Exits(`{{:panic, "no"}, _}`)
			stillWorks()
			peer.Call("odd", ":goexit").Exits("{{:panic, _}, _}")
			stillWorks()
			peer.Call("odd", ":call_back").Returns("{:ok, 42}")
			stillWorks()
			caller := peer.Async("odd", ":block")
			<-blocked
			stillWorks()
			caller.End()
			<-canceled
			synctest.Wait()
		}

		peer.Async("odd", ":block")
		<-blocked
		peer.Disconnect()
		<-canceled
	})
}

// After an inline call, the receive loop must not pick up a task that was waiting for the same worker.
func TestQueuedTaskDoesNotRunInline(t *testing.T) {
	withInlinePair(t, func(t *testing.T, n *node.Node, peer *nodetest.Peer, isInline func() bool) {
		second := make(chan bool)
		require.NoError(t, node.ServeMethods(n, "serial", node.Methods{
			"first": func(ctx context.Context) (bool, error) {
				return isInline(), n.Cast(ctx, gen.Atom("serial"), gen.Atom("second"))
			},
			"second": func() { second <- isInline() },
		}, node.Inline(), node.Workers(1)))

		peer.Call("serial", ":first").Returns("{:ok, true}")
		call := peer.Async("serial", ":first") // queued behind the cast
		synctest.Wait()
		require.False(t, <-second)
		call.Await().Returns("{:ok, false}")
		require.False(t, <-second)
	})
}
