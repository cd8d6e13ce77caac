package node_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// storedTerm decodes itself from the result of term_to_binary.
type storedTerm struct{ Term any }

func (s *storedTerm) UnmarshalETF(term any) error { return etf.Unmarshal(term.([]byte), &s.Term) }

func TestDecodingErrorOfUserCodeKeepsTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		require.NoError(t, n.Export("session", "read", func(stored []byte) error { return etf.Unmarshal(stored, new(any)) }))
		require.NoError(t, n.Export("session", "take", func(storedTerm) {}))
		require.NoError(t, node.ServeMethods(n, "session", node.Methods{"take(stored)": func(storedTerm) {}}))
		synctest.Wait()
		before := n.Nodes()[0].ConnectionID

		truncated := []byte{131, 104}
		require.Contains(t, peer.RPC("session", "read", truncated).String(), "error")
		require.Contains(t, peer.RPC("session", "take", truncated).String(), "badarg")
		require.Contains(t, peer.Call("session", etf.Tuple{etf.Atom("take"), truncated}).String(), "badarg")
		require.Equal(t, before, n.Nodes()[0].ConnectionID)
	})
}
