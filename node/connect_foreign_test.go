package node_test

import (
	"testing"
	"testing/synctest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// asErlang23 makes a node announce the flags of Ergo's own implementation of the protocol.
func asErlang23(c *node.Config) { c.Flags = 0xd03877fbd }

func TestPeerThatIsNoBEAMGetsNoRPC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		ergo := nodetest.Start(t, asErlang23)
		require.ErrorIs(t, n.RPC(t.Context(), ergo.Name(), "erlang", "node", nil), dist.ErrUnsupported)
		require.True(t, n.PeerLacks(ergo.Name(), dist.FlagSpawn))
		require.False(t, n.PeerLacks(ergo.Name(), dist.FlagDistMonitor))
		require.NoError(t, ergo.RPC(t.Context(), n.Name(), "erlang", "node", nil), "only the peer's own flags count")
	})
}

func TestPeerThatIsNoBEAMGetsItsIdentifiersBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		ergo := nodetest.Start(t, asErlang23)
		box, err := ergo.Mailbox("box")
		require.NoError(t, err)
		name := gen.Atom(ergo.Name())
		ids := etf.Tuple{
			gen.PID{Node: name, ID: 1 << 31, Creation: int64(ergo.Creation())},
			gen.Ref{Node: name, ID: [3]uint64{1 << 31, 1, 5 << 32}, Creation: int64(ergo.Creation())},
			etf.Port{Node: name, ID: 1 << 63, Creation: ergo.Creation()},
		}
		for _, state := range []string{"not yet connected", "connected"} {
			require.NoError(t, n.Send(t.Context(), gen.ProcessID{Name: "box", Node: name}, ids), state)
			got, err := box.Receive(t.Context())
			require.NoError(t, err, state)
			require.Equal(t, etf.Format(ids), etf.Format(got.Body), state)
		}
	})
}
