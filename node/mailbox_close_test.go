package node_test

import (
	"testing"
	"testing/synctest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/node/nodetest"
)

func TestClosedMailboxHasFreedItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		for range 100 {
			box, err := n.Mailbox("importer")
			require.NoError(t, err)
			box.CloseWith(nil)
			_, err = n.Whereis(t.Context(), n.Name(), "importer")
			require.ErrorIs(t, err, gen.ErrProcessUnknown)
			box.Close()
			_, err = box.Receive(t.Context())
			require.ErrorIs(t, err, gen.TerminateReasonNormal)
		}
	})
}
