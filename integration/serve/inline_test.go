package serve

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/node"
)

// Inline functions aren't supposed to block. If one does, its caller must still get the right reply, and other calls from
// the same node must be served in the meantime. Each function is called once and on an idle connection, so that it runs in
// the receive loop.
func TestMisbehavingInlineFunctionsDoNotBlockConnection(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("a"), c.GoNode("go")
		harness.Connect(t, g, b)

		var released atomic.Bool
		untilReleased := func(step func()) any {
			return func(ctx context.Context) (any, error) {
				defer released.Store(false)
				if err := g.Send(ctx, gen.ProcessID{Name: "releaser", Node: gen.Atom(b.Name())}, gen.Atom("now")); err != nil {
					return nil, err
				}
				for !released.Load() && ctx.Err() == nil {
					step()
				}
				return gen.Atom("released"), nil
			}
		}
		require.NoError(t, node.ServeMethods(g, "quick", node.Methods{
			"double(n)": func(n int) int { return 2 * n },
			"release":   func() { released.Store(true) },
			"sleep":     untilReleased(func() { time.Sleep(time.Millisecond) }),
			"compute":   untilReleased(func() {}),
			"panic":     func() { panic("no") },
			"goexit":    runtime.Goexit,
			"call_back": func(ctx context.Context) (result any, err error) {
				err = g.RPC(ctx, b.Name(), "erlang", "abs", &result, -7)
				return result, err
			},
		}, node.Inline()))
		harness.Eval(t, b, "true", `register(releaser, spawn(fun Loop() ->
			receive now -> ok = gen_server:call({quick, '%s'}, release, infinity), Loop() end end))`, g.Name())

		for _, row := range []struct{ request, want string }{
			{"sleep", "{ok,released}"}, {"compute", "{ok,released}"}, {"call_back", "{ok,7}"},
			{"panic", "panic"}, {"goexit", "panic"},
		} {
			harness.Eval(t, b, row.want, `Call = fun(Request) -> gen_server:call({quick, '%s'}, Request, infinity) end,
				[true = {ok, 2 * N} == Call({double, N}) || N <- lists:seq(1, 100)],
				try Call(%s) catch exit:{{{panic, _}, _}, _} -> panic end`, g.Name(), row.request)
		}
		harness.RequireQuiet(t, b)
	})
}
