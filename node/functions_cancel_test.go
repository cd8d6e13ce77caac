package node_test

import (
	"context"
	"testing"
	"testing/synctest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

func TestGlobalLockIsReleasedWhenItsHolderExits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		lock := func(requester gen.Atom) (holder *node.Mailbox, granted bool) {
			holder, err := n.Mailbox("")
			require.NoError(t, err)
			request := etf.Tuple{gen.Atom("set_lock"), etf.Tuple{gen.Atom("door"), requester}}
			require.NoError(t, holder.Call(t.Context(), gen.Atom("global_name_server"), request, &granted))
			return holder, granted
		}
		first, granted := lock("me")
		require.True(t, granted)
		_, granted = lock("you")
		require.False(t, granted)
		first.Close()
		synctest.Wait()
		_, granted = lock("you")
		require.True(t, granted)
	})
}

func TestFunctionsAreCanceledWhenCallerDisconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		wait := func(ctx context.Context) { <-ctx.Done() }
		require.NoError(t, n.Export("m", "wait", wait))
		require.NoError(t, node.ServeMethods(n, "service", node.Methods{"wait": wait}))
		peer.Async("service", `:wait`)
		go peer.Node.RPC(t.Context(), n.Name(), "m", "wait", nil) // exits when the connection closes
		synctest.Wait()
		require.Equal(t, "service: 1, m:wait/0: 1", n.Stats().Unfinished())
		peer.Disconnect()
		synctest.Wait()
		require.Equal(t, "none", n.Stats().Unfinished())
	})
}

// lazyResult needs the context of its function while it is encoded.
type lazyResult struct{ err func() error }

func (r lazyResult) MarshalETF() (any, error) { return gen.Atom("loaded"), r.err() }

func TestRexEncodesTheResultBeforeItCancelsTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		require.NoError(t, n.Export("app", "load", func(ctx context.Context) lazyResult { return lazyResult{ctx.Err} }))
		request := etf.Tuple{etf.Atom("call"), etf.Atom("app"), etf.Atom("load"), etf.List{}, etf.Atom("user")}
		peer.Call("rex", request).Returns(etf.Atom("loaded"))
	})
}
