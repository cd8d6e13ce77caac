package node_test

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/internal/util/pace"
	"gonode/node"
	"gonode/node/nodetest"
)

// slowLink writes one megabyte a second. It is only used with synctest's clock.
type slowLink struct{ net.Conn }

func (l slowLink) Write(b []byte) (int, error) {
	pace.Sleep(context.Background(), time.Duration(len(b))*time.Microsecond)
	return l.Conn.Write(b)
}

func dialSlowLinks(c *node.Config) {
	dial := c.Dial
	c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		nc, err := dial(ctx, address)
		return slowLink{nc}, err
	}
}

func TestResultArrivesAfterWhatFunctionHasSent(t *testing.T) {
	for _, size := range []int{900 << 10, 8 << 20} { // below and above the send limit
		synctest.Test(t, func(t *testing.T) {
			a, b := nodetest.Start(t, dialSlowLinks), nodetest.Start(t)
			require.NoError(t, a.Connect(t.Context(), b.Name()))
			store, err := b.Mailbox("")
			require.NoError(t, err)
			put := func(ctx context.Context) error { return a.Send(ctx, store.PID(), make([]byte, size)) }
			require.NoError(t, node.ServeMethods(a, "importer", node.Methods{"put": put}))
			require.NoError(t, a.Export("importer", "put", put))
			requireStored := func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
				defer cancel()
				_, err := store.Receive(ctx)
				require.NoError(t, err, "%d bytes", size)
			}

			importer := gen.ProcessID{Name: "importer", Node: gen.Atom(a.Name())}
			require.NoError(t, b.Call(t.Context(), importer, gen.Atom("put"), nil))
			requireStored()
			require.NoError(t, b.RPC(t.Context(), a.Name(), "importer", "put", nil))
			requireStored()
		})
	}
}

func TestLargeMessageThatCallHasOvertakenIsNotLost(t *testing.T) {
	for _, end := range []string{"Shutdown", "Disconnect"} {
		t.Run(end, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := nodetest.Start(t, dialSlowLinks), nodetest.Start(t)
				from, err := a.Mailbox("")
				require.NoError(t, err)
				to, err := b.Mailbox("")
				require.NoError(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()

				require.NoError(t, a.Connect(ctx, b.Name()))
				require.NoError(t, from.Send(ctx, to.PID(), make([]byte, 12<<20)))
				_, err = a.Ping(ctx, b.Name())
				require.NoError(t, err)
				if end == "Shutdown" {
					require.NoError(t, a.Shutdown(ctx))
				} else {
					require.True(t, a.Disconnect(b.Name()))
				}
				_, err = to.Receive(ctx)
				require.NoError(t, err)
			})
		})
	}
}
