package parent

import (
	"context"
	"testing"
	"testing/synctest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/node"
	"gonode/node/nodetest"
)

// The drain waits for the calls to the control process, so that process must answer them.
func TestControlProcessAnswersAfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		require.NoError(t, node.ServeMethods(n, "stock", node.Methods{"count": func() int { return 1 }}))
		_, err := elixir.Node.Mailbox("owner")
		require.NoError(t, err)
		ctx, stop := context.WithCancelCause(t.Context())
		p := &Parent{process: gen.ProcessID{Name: "owner", Node: gen.Atom(elixir.Name())}, stop: stop}
		require.NoError(t, p.Join(ctx, n))

		elixir.Send(p.box.PID(), `:stop`)
		<-ctx.Done()
		require.EqualError(t, context.Cause(ctx), "the parent has requested it")
		elixir.Call(p.box.PID(), `{:describe, :stock, %{module: "Stock"}}`).Returns(`{:ok, _}`)
	})
}
