package node_test

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/internal/util/pace"
	"gonode/node"
)

// slowLink writes one megabyte a second. It is only used with synctest's clock.
type slowLink struct{ net.Conn }

func (l slowLink) Write(b []byte) (int, error) {
	pace.Sleep(context.Background(), time.Duration(len(b))*time.Microsecond)
	return l.Conn.Write(b)
}

func newSlowLink(nc net.Conn) net.Conn { return slowLink{nc} }

// pipeListener accepts the connections that are sent to its channel.
type pipeListener struct {
	conns  chan net.Conn
	closed context.Context
	close  context.CancelFunc
}

func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }
func (l pipeListener) Close() error   { l.close(); return nil }

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.conns:
		return nc, nil
	case <-l.closed.Done():
		return nil, net.ErrClosed
	}
}

// linkedPair starts two nodes, and connects a to b over a pipe, whose end at a is wrapped by link. Package nodetest can't do
// that, because it replaces Config.Dial. The change functions are applied to both nodes.
func linkedPair(t *testing.T, link func(net.Conn) net.Conn, change ...func(*node.Config)) (a, b *node.Node) {
	toB := make(chan net.Conn, 1)
	start := func(name string, conns chan net.Conn) *node.Node {
		listener := pipeListener{conns: conns}
		listener.closed, listener.close = context.WithCancel(context.Background())
		cfg := node.Config{
			Name: name, Cookie: "link", EPMD: epmd.None, Listener: listener, Logger: slog.New(slog.DiscardHandler),
			Resolve: func(context.Context, string) (string, error) { return listener.Addr().String(), nil },
			Dial: func(context.Context, string) (net.Conn, error) {
				near, far := net.Pipe()
				toB <- far
				return link(near), nil
			},
		}
		for _, f := range change {
			f(&cfg)
		}
		n, err := node.Start(t.Context(), cfg)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, n.Shutdown(context.Background())) })
		return n
	}
	b = start("b@127.0.0.1", toB)
	a = start("a@127.0.0.1", nil)
	require.NoError(t, a.Connect(t.Context(), b.Name()))
	return a, b
}

func TestResultArrivesAfterWhatFunctionHasSent(t *testing.T) {
	for _, size := range []int{900 << 10, 8 << 20} { // below and above the send limit
		synctest.Test(t, func(t *testing.T) {
			a, b := linkedPair(t, newSlowLink)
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
				a, b := linkedPair(t, newSlowLink)
				from, err := a.Mailbox("")
				require.NoError(t, err)
				to, err := b.Mailbox("")
				require.NoError(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()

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
