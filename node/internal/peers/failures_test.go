package peers_test

import (
	"fmt"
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
