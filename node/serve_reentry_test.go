package node_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

func TestCastThatCallsItsServiceDoesNotHang(t *testing.T) {
	const prices, get = gen.Atom("prices"), gen.Atom("get")
	call := func(ctx context.Context, n *node.Node) error { return n.Call(ctx, prices, get, etf.OK(nil)) }
	withoutContext := func(_ context.Context, n *node.Node) error { return call(context.Background(), n) }
	for _, tt := range []struct {
		name    string
		workers int
		refresh func(context.Context, *node.Node) error
		want    error
	}{
		{"with its context", 100, call, nil},
		{"in another goroutine", 100, func(ctx context.Context, n *node.Node) error {
			result := make(chan error)
			go func() { result <- call(ctx, n) }() // exits when the call returns
			return <-result
		}, nil},
		{"through another service", 100, func(ctx context.Context, n *node.Node) error {
			return n.Call(ctx, gen.Atom("relay"), get, etf.OK(nil))
		}, nil},
		{"after a cast to itself", 100, func(ctx context.Context, n *node.Node) error {
			if err := n.Cast(ctx, prices, get); err != nil {
				return err
			}
			return call(ctx, n)
		}, gen.ErrNotAllowed},
		{"after a cast to itself without its context", 100, func(ctx context.Context, n *node.Node) error {
			return errors.Join(n.Cast(context.Background(), prices, get), call(ctx, n))
		}, gen.ErrNotAllowed},
		{"without its context", 100, withoutContext, gen.ErrNotAllowed},
		{"with one worker", 1, call, gen.ErrNotAllowed},
		{"with one worker and without its context", 1, withoutContext, gen.ErrNotAllowed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := nodetest.Start(t)
				results := make(chan error, 2)
				proceed := make(chan struct{})
				require.NoError(t, node.ServeMethods(n, "prices", node.Methods{
					"get": func() {},
					"refresh": func(ctx context.Context) {
						<-proceed
						results <- tt.refresh(ctx, n)
					},
				}, node.Workers(tt.workers)))
				require.NoError(t, node.ServeMethods(n, "relay", node.Methods{
					"get": func(ctx context.Context) error { return call(ctx, n) },
				}))

				begin := time.Now()
				for range cap(results) {
					require.NoError(t, n.Cast(t.Context(), prices, gen.Atom("refresh")))
					synctest.Wait() // the second cast arrives while the first is being handled
				}
				close(proceed)
				for range cap(results) {
					require.ErrorIs(t, <-results, tt.want)
				}
				require.Zero(t, time.Since(begin))
			})
		})
	}
}

// The function for a cast starts a goroutine, and doesn't wait for it.
func TestBackgroundCallSeesTheEarlierCastOfItsGoroutine(t *testing.T) {
	const counter = gen.Atom("counter")
	for _, isLocal := range []bool{true, false} {
		for _, castHasContext := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				n, peer := nodetest.Pair(t)
				count, got := 0, 0
				result := make(chan error, 1)
				addAndGet := func(ctx context.Context) {
					castCtx := context.Background()
					if castHasContext {
						castCtx = ctx
					}
					result <- errors.Join(n.Cast(castCtx, counter, gen.Atom("add")), n.Call(ctx, counter, gen.Atom("get"), etf.OK(&got)))
				}
				require.NoError(t, node.ServeMethods(n, "counter", node.Methods{
					"add": func() { count++ },
					"get": func() int { return count },
					"import": func(ctx context.Context) {
						go addAndGet(ctx) // exits when the call returns
						time.Sleep(3 * time.Second)
					},
				}))
				if isLocal {
					require.NoError(t, n.Cast(t.Context(), counter, gen.Atom("import")))
				} else {
					peer.Cast("counter", etf.Atom("import"))
				}
				require.NoError(t, <-result)
				require.Equal(t, 1, got)
			})
		}
	}
}

func TestCastFromAnotherNodeCannotOvertakeItsOwnCast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const prices, get = gen.Atom("prices"), gen.Atom("get")
		n, peer := nodetest.Pair(t)
		result := make(chan error, 1)
		require.NoError(t, node.ServeMethods(n, "prices", node.Methods{
			"get": func() {},
			"refresh": func(ctx context.Context) {
				result <- errors.Join(n.Cast(context.Background(), prices, get), n.Call(ctx, prices, get, nil))
			},
		}))
		peer.Cast("prices", etf.Atom("refresh"))
		require.ErrorIs(t, <-result, gen.ErrNotAllowed)
	})
}

// The caller is the function for a cast too, but to another service.
func TestCallSeesTheEarlierCastOfItsGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		count := 0
		require.NoError(t, node.ServeMethods(n, "counter", node.Methods{
			"add": func() { time.Sleep(time.Second); count++ },
			"get": func() int { return count },
		}))
		seen := make(chan int, 1)
		addAndGet := func(ctx context.Context) error {
			var got int
			defer func() { seen <- got }()
			if err := n.Cast(ctx, gen.Atom("counter"), gen.Atom("add")); err != nil {
				return err
			}
			synctest.Wait()
			return n.Call(ctx, gen.Atom("counter"), gen.Atom("get"), etf.OK(&got))
		}
		require.NoError(t, node.ServeMethods(n, "client", node.Methods{"run": addAndGet}))

		require.NoError(t, addAndGet(t.Context()))
		require.Equal(t, 1, <-seen)
		require.NoError(t, n.Cast(t.Context(), gen.Atom("client"), gen.Atom("run")))
		require.Equal(t, 2, <-seen)
	})
}

// A goroutine started by a single-worker service may call that service, unless the service is waiting for the goroutine.
func TestBackgroundGoroutineMayCallItsOwnService(t *testing.T) { synctest.Test(t, testBackgroundCall) }

func testBackgroundCall(t *testing.T) {
	n := nodetest.Start(t)
	stored := make(chan error, 1)
	store := func(ctx context.Context) {
		stored <- n.Call(context.WithoutCancel(ctx), gen.Atom("cache"), gen.Atom("store"), nil)
	}
	contexts := make(chan context.Context, 1)
	require.NoError(t, node.ServeMethods(n, "cache", node.Methods{
		"store":   func() {},
		"later":   func(ctx context.Context) { contexts <- ctx },
		"at_once": func(ctx context.Context) { go store(ctx) },
		"waits":   func(ctx context.Context) error { go store(ctx); return <-stored },
	}, node.Workers(1)))

	require.NoError(t, n.Call(t.Context(), gen.Atom("cache"), gen.Atom("later"), nil))
	store(<-contexts)
	require.NoError(t, <-stored)
	require.NoError(t, n.Call(t.Context(), gen.Atom("cache"), gen.Atom("at_once"), nil))
	require.NoError(t, <-stored)
	require.ErrorContains(t, n.Call(t.Context(), gen.Atom("cache"), gen.Atom("waits"), etf.OK(nil)), "calling_self")
}

// Only a call from another goroutine waits for the function to return.
func TestSingleWorkerCallingItselfFailsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		require.NoError(t, node.ServeMethods(n, "cache", node.Methods{
			"store":   func() {},
			"refresh": func(ctx context.Context) error { return n.Call(ctx, gen.Atom("cache"), gen.Atom("store"), nil) },
		}, node.Workers(1)))

		began := time.Now()
		require.ErrorContains(t, n.Call(t.Context(), gen.Atom("cache"), gen.Atom("refresh"), etf.OK(nil)), "calling_self")
		require.Zero(t, time.Since(began))
	})
}
