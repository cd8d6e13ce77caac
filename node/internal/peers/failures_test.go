package peers_test

import (
	"context"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist/handshake"
	"gonode/node/internal/peers"
)

func wrongCookie(cfg *peers.Config) { cfg.Cookie = "other" }

func TestWrongCookieCausesOneWarningPerOutage(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		retry := func(n *node, d time.Duration) {
			for begin := time.Now(); time.Since(begin) < d; time.Sleep(30 * time.Second) {
				_, err := n.Connect(t.Context(), "a@h", true)
				require.ErrorIs(t, err, handshake.ErrCookie)
			}
		}
		a, b := w.start("a@h"), w.start("b@h", wrongCookie)
		retry(b, 90*time.Minute)
		require.True(t, a.Repeats("b@h", handshake.ErrCookie), "the same cause, outbound")
		require.False(t, a.Repeats("b@h", handshake.ErrTLS))
		w.start("b@h").connect("a@h")
		time.Sleep(10 * time.Minute)
		require.Equal(t, 1, a.logged("level=WARN"))

		a.Disconnect("b@h")
		retry(b, time.Minute)
		require.Equal(t, 2, a.logged("level=WARN"), "the node has connected in between")

		require.False(t, a.Repeats("c@h", handshake.ErrCookie))
		retry(w.start("c@h", wrongCookie), time.Minute)
		require.Equal(t, 2, a.logged("level=WARN"), "the caller of Repeats has warned")
	})
}

func TestWarningsAboutManyNodesAreSpreadOut(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		for _, want := range []int{10, 15, 15} {
			for i := range 15 {
				_, err := w.start(gen.Atom(fmt.Sprintf("x%d@h", i)), wrongCookie).Connect(t.Context(), "a@h", true)
				require.ErrorIs(t, err, handshake.ErrCookie)
			}
			synctest.Wait()
			require.Equal(t, want, a.logged("level=WARN"))
			time.Sleep(time.Minute)
		}
	})
}

func TestNamesakeDiffersInCreationOrDialedPort(t *testing.T) {
	for name, c := range map[string]struct {
		isInbound bool
		creation  uint32
		port      int
		warnings  int
	}{
		"the same node":           {creation: 1, port: 9000},
		"other creation":          {creation: 2, port: 9000, warnings: 1},
		"other port":              {creation: 1, port: 9001, warnings: 1},
		"inbound, other creation": {isInbound: true, creation: 2, port: 9000, warnings: 1},
		"inbound, other port":     {isInbound: true, creation: 1, port: 9001},
	} {
		onNetwork(t, func(t *testing.T, w *network) {
			b := w.start("b@h")
			a := w.start("a@h", func(cfg *peers.Config) {
				dial := cfg.Dial
				cfg.Dial = func(ctx context.Context, name gen.Atom, shake func(net.Conn) error) error {
					return dial(ctx, name, func(conn net.Conn) error { return shake(addrConn{conn, "10.0.0.2"}) })
				}
			})
			if c.isInbound {
				b.connect("a@h")
			} else {
				a.connect("b@h")
			}
			synctest.Wait()
			for range 3 {
				a.LogNamesake("b@h", c.creation, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 3), Port: c.port})
			}
			synctest.Wait()
			require.Equal(t, c.warnings, a.logged("level=WARN"), name)
		})
	}
}
