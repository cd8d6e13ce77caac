package survey

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/inspect/health"
	"gonode/node"
	"gonode/node/observe"
)

func TestServiceIsBadWhileItsCallersGiveUp(t *testing.T) {
	const name = "prices@127.0.0.1"
	service := gen.ProcessID{Name: "prices", Node: name}
	type query = func(context.Context) (int, error)
	for what, c := range map[string]struct {
		serve func(*node.Node, query) error
		call  func(context.Context, *node.Node) error
		want  string
	}{
		"a service": {
			func(n *node.Node, q query) error {
				return node.Serve(n, "prices", func(ctx context.Context, _ string) (int, error) { return q(ctx) })
			},
			func(ctx context.Context, n *node.Node) error { return n.Call(ctx, service, "tea", nil) },
			"prices",
		},
		"a function of a service": {
			func(n *node.Node, q query) error {
				return node.ServeMethods(n, "prices", node.Methods{"get()": q})
			},
			func(ctx context.Context, n *node.Node) error {
				return n.Call(ctx, service, etf.Tuple{gen.Atom("get")}, nil)
			},
			"prices",
		},
		"an exported function": {
			func(n *node.Node, q query) error { return n.Export("prices", "get", q) },
			func(ctx context.Context, n *node.Node) error { return n.RPC(ctx, name, "prices", "get", nil) },
			"prices:get/0",
		},
	} {
		withWatcher(t, func(t *testing.T, w *watcher) {
			var hangs atomic.Bool
			n := w.join(name)
			require.NoError(t, observe.Serve(n, observe.Options{}))
			require.NoError(t, c.serve(n, func(ctx context.Context) (int, error) {
				if hangs.Load() {
					<-ctx.Done()
				}
				return 1, ctx.Err()
			}))
			// callFor makes four calls a second, and returns the problems at the end of that time.
			callFor := func(d time.Duration) []health.Problem {
				var calls sync.WaitGroup
				for range 4 * d / time.Second {
					calls.Go(func() { // exits when the call times out
						ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
						defer cancel()
						_ = c.call(ctx, w.Node)
					})
					time.Sleep(time.Second / 4)
				}
				cluster, _, _ := w.survey.Cluster()
				calls.Wait()
				return health.Find(cluster)
			}

			require.Empty(t, callFor(30*time.Second), what)
			hangs.Store(true)
			found := callFor(55 * time.Second)
			require.Len(t, found, 1, what)
			require.Equal(t, c.want, found[0].Service, what)
			hangs.Store(false)
			require.Empty(t, callFor(35*time.Second), what)
			require.Equal(t, []string{"bad service " + name}, w.after(0), what)
		})
	}
}
