package peers_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/node/internal/peers"
)

// silent is a connection that discards everything it receives. Read blocks until the connection is closed.
type silent struct{ net.Conn }

func (s silent) Read([]byte) (int, error) {
	_, _ = io.Copy(io.Discard, s.Conn)
	return 0, io.EOF
}

// dialSilently opens a connection to n and sends only a node name, or nothing at all if name is empty. The returned
// channel is closed when n closes the connection.
func (n *node) dialSilently(name gen.Atom) (closed <-chan struct{}) {
	conn, err := n.listener.dial()
	require.NoError(n.network.t, err)
	ended := make(chan struct{})
	go func() { // exits when the connection is closed
		defer close(ended)
		if name != "" {
			i := handshake.Initiator{
				Self: dist.Hello{Name: name, Flags: dist.Visible}, Peer: n.name, Cookie: "unknown", StepTimeout: time.Hour,
			}
			_, _ = i.Handshake(context.Background(), silent{conn})
		} else {
			_, _ = silent{conn}.Read(nil)
		}
	}()
	synctest.Wait()
	return ended
}

func TestSilentConnectionsDoNotLockOutPeers(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h", func(cfg *peers.Config) { cfg.MaxHandshakes = 3 })
		begin := time.Now()
		named := a.dialSilently("x@h")
		older, newer := a.dialSilently(""), a.dialSilently("")
		w.start("b@h").connect("a@h")
		<-older
		require.Zero(t, time.Since(begin))
		synctest.Wait()
		_, _, evicted, pending := a.Handshakes()
		require.EqualValues(t, 1, evicted)
		require.Equal(t, 2, pending)
		<-newer
		<-named
		require.Equal(t, 7*time.Second, time.Since(begin), "the time for a handshake")

		first := a.dialSilently("y@h")
		for i := range 3 {
			a.dialSilently(gen.Atom(fmt.Sprintf("z%d@h", i)))
		}
		<-first
		require.Equal(t, 7*time.Second, time.Since(begin), "if all have sent their names, the oldest goes")
	})
}

func TestProbeIsNotCountedAsHandshake(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		before, _, _, _ := a.Handshakes()
		conn, err := a.listener.dial()
		require.NoError(t, err)
		synctest.Wait()
		require.NoError(t, conn.Close())
		synctest.Wait()
		after, _, _, _ := a.Handshakes()
		require.Equal(t, before, after)
	})
}

// An impostor is a client that claims a peer's name without knowing the cookie.
func TestImpostorDelaysConnectByOneSecond(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		w.start("b@h")
		a.dialSilently("b@h")
		begin := time.Now()
		a.connect("b@h")
		require.Equal(t, time.Second, time.Since(begin))
		a.dialSilently("b@h")
		time.Sleep(time.Minute)
		require.Equal(t, "b@h is up", a.takeEvents(), "it can't end the connection either")
	})
}

func TestAcceptErrorsAreRetriedWithBackoff(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		begin := time.Now()
		for range 12 {
			a.listener.conns <- errors.New("too many open files")
		}
		w.start("b@h").connect("a@h")
		require.Equal(t, (5+10+20+40+80+160+320+640+4*1000)*time.Millisecond, time.Since(begin))
		require.Equal(t, 1, a.logged(`level=WARN msg="can't accept connections from other nodes"`))
		begin = time.Now()
		a.listener.conns <- errors.New("too many open files")
		w.start("c@h").connect("a@h")
		require.Equal(t, 5*time.Millisecond, time.Since(begin))
	})
}
