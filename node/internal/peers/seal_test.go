package peers

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
)

type pendingCall struct{ err error }

func (c *pendingCall) Lost(err error) { c.err = err }

func TestSealFailsCallsButKeepsDialingForMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ps := New(Config{
			Self:   dist.Hello{Name: "a@host"},
			Logger: slog.New(slog.DiscardHandler),
			Dial: func(ctx context.Context, _ gen.Atom, _ func(net.Conn) error) error {
				<-ctx.Done()
				return ctx.Err()
			},
		})
		defer ps.Close(t.Context())
		busy, idle := ps.Reach("busy@host"), ps.Reach("idle@host")
		require.NoError(t, busy.Post(&dist.Signal{Kind: dist.KindSend, Target: dist.ToName, ToName: "audit", Message: 1}))
		call := new(pendingCall)
		require.NoError(t, busy.Ours.Add(gen.Ref{}, call))

		ps.Seal()
		<-idle.Ended()
		synctest.Wait()
		require.ErrorIs(t, call.err, gen.ErrNoConnection)
		require.True(t, busy.holdsMessages())

		ps.Stop()
		<-busy.Ended()
	})
}
