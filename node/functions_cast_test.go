package node_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// castToRex sends what rpc:cast/4 sends on OTP 23 and 24.
func castToRex(peer *nodetest.Peer, module, function etf.Atom, args ...any) {
	leader := peer.Node.Runtime().PID()
	peer.Cast("rex", etf.Tuple{etf.Atom("cast"), module, function, etf.List(args), leader})
	synctest.Wait()
}

func TestCastToRexRunsFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		recorded := make(chan int, 2)
		require.NoError(t, n.Export("audit", "record", func(id int) { recorded <- id }))
		castToRex(peer, "audit", "record", 7)
		require.Len(t, recorded, 1)
		require.Equal(t, 7, <-recorded)
		require.Zero(t, n.Stats().Undelivered)
	})
}

func TestCastToRexForUnknownFunctionIsCountedAndLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer // safe without a lock, because it is read only after the shutdown
		n, peer := nodetest.Pair(t, func(cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		castToRex(peer, "audit", "typo", 1)
		castToRex(peer, "audit", "typo", 2)
		require.EqualValues(t, 2, n.Stats().Undelivered)
		require.NoError(t, n.Shutdown(t.Context()))
		warning := `msg="dropping casts to a function that is not exported" function=audit:typo/1 peer=` + peer.Name()
		require.Equal(t, 1, strings.Count(log.String(), warning), log.String())
	})
}

// An event server asks a subscriber's node for a relay even if it isn't connected yet, and so may be a Go node.
func TestRequestForEventRelayIsNotCountedAsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, peer := nodetest.Pair(t, func(cfg *node.Config) { cfg.Hidden = true })
		third := nodetest.Start(t, func(cfg *node.Config) { cfg.Hidden = true })
		subscriber, err := third.Mailbox("")
		require.NoError(t, err)
		defer subscriber.Close()
		peer.Call("cluster_events", etf.Tuple{etf.Atom("subscribe"), subscriber.PID()}).Returns(etf.Atom("ok"))
		synctest.Wait()
		require.Len(t, third.Nodes(), 1)
		require.Zero(t, third.Stats().Undelivered)
	})
}
