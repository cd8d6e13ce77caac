package peers_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/node/internal/peers"
)

func TestOneConnectionServesBothDirections(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a, b := w.start("a@h"), w.start("b@h")
		require.Nil(t, a.Conn("b@h"))
		require.Empty(t, a.LastIP("b@h"))
		c := a.connect("b@h")
		require.Equal(t, "b@h is up", a.takeEvents())
		require.Equal(t, "a@h is up", b.takeEvents())
		require.Same(t, c, a.Conn("b@h"))
		require.Same(t, c, a.Reach("b@h"))
		require.Same(t, c, a.connect("b@h"))
		require.Equal(t, "a@h", string(b.connect("a@h").Name))
		require.Len(t, a.Conns(), 1)
		require.Len(t, b.Conns(), 1)
		require.False(t, c.Inbound)
		require.True(t, b.Conn("a@h").Inbound)
		require.EqualValues(t, 1, a.Past("b@h").Connects)
		require.Equal(t, "10.0.0.2", a.LastIP("b@h"))
		require.Equal(t, "10.0.0.1", b.LastIP("a@h"))
		_, out, _, _ := a.Handshakes()
		in, _, _, pending := b.Handshakes()
		require.EqualValues(t, 1, out["ok"])
		require.EqualValues(t, 1, in["ok"])
		require.Zero(t, pending)
	})
}

func TestConnDetailsAreZeroUntilUp(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		w.start("b@h")
		a.dialTime = time.Second
		c := a.Reach("b@h")
		c.SetTickTime(time.Second)
		c.Close(nil)
		c.Abort(nil)
		require.Zero(t, c.Hello())
		require.Zero(t, c.Flags())
		require.Zero(t, c.Stats())
		require.Nil(t, c.RemoteAddr())
		require.Nil(t, c.LocalAddr())
		require.False(t, c.Receiving())

		a.connect("b@h")
		require.Equal(t, "b@h", string(c.Hello().Name))
		require.Equal(t, dist.Visible, c.Flags())
		require.NotNil(t, c.RemoteAddr())
		require.NotNil(t, c.LocalAddr())
		require.Zero(t, c.Stats().TicksOut)
		c.SetTickTime(4 * time.Second)
		time.Sleep(4 * time.Second)
		require.NotZero(t, c.Stats().TicksOut)
		require.Equal(t, "b@h is up", a.takeEvents(), "b has another tick time, but adapts to that of a")
	})
}

func TestAttachKeepsFirstValue(t *testing.T) {
	c := new(peers.Conn)
	for _, part := range []string{"first", "second"} {
		require.Equal(t, "first", c.Attach(func() any { return part }))
	}
}

// The shared attempt continues when one of the callers gives up.
func TestConcurrentConnectsShareOneAttempt(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		w.start("b@h")
		a.dialTime = time.Second
		conns := make(chan *peers.Conn, 3)
		for range cap(conns) {
			go func() { c, _ := a.Connect(context.Background(), "b@h", false); conns <- c }() // exits when the attempt ends
		}
		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, err := a.Connect(impatient, "b@h", false)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		c := <-conns
		require.NotNil(t, c)
		require.Same(t, c, <-conns)
		require.Same(t, c, <-conns)
		require.Equal(t, 1, a.dials)
	})
}

func TestConnectionIsClaimedUnlessOnlyDiscoveryRequestedIt(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		w.start("b@h")
		c, err := a.Connect(t.Context(), "b@h", false)
		require.NoError(t, err)
		require.False(t, c.Claimed())
		a.connect("b@h")
		require.True(t, c.Claimed())

		a.Disconnect("b@h")
		a.dialTime = time.Second
		go a.Connect(context.Background(), "b@h", false) // exits when the attempt ends
		synctest.Wait()
		require.True(t, a.connect("b@h").Claimed(), "somebody has joined the attempt of discovery")
	})
}

func TestSimultaneousDialsProduceOneConnection(t *testing.T) {
	for range 20 {
		onNetwork(t, func(t *testing.T, w *network) {
			a, b := w.start("a@h"), w.start("b@h")
			done := make(chan *peers.Conn)
			go func() { done <- a.connect("b@h") }() // exits once connected
			go func() { done <- b.connect("a@h") }() // exits once connected
			one, other := <-done, <-done
			require.NotEqual(t, one.Inbound, other.Inbound)
			require.Equal(t, "b@h is up", a.takeEvents())
			require.Equal(t, "a@h is up", b.takeEvents())
		})
	}
}

// Connect returns the error from Config.Dial, and the next call dials again.
func TestConnectReturnsDialError(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		for range 2 {
			_, err := a.Connect(t.Context(), "b@h", true)
			require.ErrorIs(t, err, errUnreachable)
		}
		require.Equal(t, 2, a.logged("connect failed"))
		require.Zero(t, a.Past("b@h"))
		_, out, _, _ := a.Handshakes()
		require.Zero(t, out["closed"], "there was no handshake")
		w.start("b@h")
		a.connect("b@h")
	})
}

func TestWrongCookieIsCountedAndLogged(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a, b := w.start("a@h"), w.start("b@h", func(cfg *peers.Config) { cfg.Cookie = "other" })
		_, err := a.Connect(t.Context(), "b@h", true)
		require.ErrorContains(t, err, "cookie")
		synctest.Wait()
		_, out, _, _ := a.Handshakes()
		in, _, _, pending := b.Handshakes()
		require.EqualValues(t, 1, out["cookie"])
		require.EqualValues(t, 1, in["cookie"])
		require.Zero(t, pending)
		require.Equal(t, 1, b.logged(`msg="refused a node with a different cookie" address=10.0.0.1:9000 peer=a@h hint="set the same`))
		require.Empty(t, a.takeEvents()+b.takeEvents())
	})
}

// The peer reconnects before the local node has noticed that the old connection is dead.
func TestRestartedPeerReplacesOldConnection(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		w.start("b@h")
		old := a.connect("b@h")
		require.Equal(t, "b@h is up", a.takeEvents())
		b := w.start("b@h")
		b.connect("a@h")
		require.Equal(t, "b@h is down: connection_closed, b@h is up", a.takeEvents())
		require.NotEqual(t, old.ID, a.Conn("b@h").ID)
		require.EqualValues(t, 2, a.Past("b@h").Connects)
		require.EqualValues(t, 1, a.Totals().Reconnects)
	})
}

func TestBriefHiddenConnectionCountsTowardReconnects(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a, b := w.start("a@h"), w.start("b@h", func(cfg *peers.Config) { cfg.Self.Flags = dist.Hidden })
		for range 3 {
			b.connect("a@h")
			synctest.Wait()
			require.True(t, a.Disconnect("b@h"))
			synctest.Wait()
		}
		require.EqualValues(t, 2, a.Totals().Reconnects)
	})
}

// If two nodes have the same name, the second takes over the first one's connection, unless Config.Yield is set.
func TestSecondNodeWithSameNameTakesOverUnlessYieldIsSet(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		b, first := w.start("b@h"), w.start("a@h")
		first.connect("b@h")
		synctest.Wait() // until b has the connection too
		yielding := w.start("a@h", func(cfg *peers.Config) { cfg.Yield = true })
		_, err := yielding.Connect(t.Context(), "b@h", true)
		require.ErrorContains(t, err, "already connected")
		require.Equal(t, 2, yielding.dials, "b might not have noticed yet that the first one has stopped")
		require.Equal(t, "a@h is up", b.takeEvents())

		second := w.start("a@h")
		second.connect("b@h")
		require.Equal(t, "a@h is down: connection_closed, a@h is up", b.takeEvents())
		require.Equal(t, "b@h is up, b@h is down: connection_closed", first.takeEvents())
		_, err = first.Connect(t.Context(), "b@h", true)
		require.ErrorContains(t, err, "already connected", "they don't take it from each other again and again")
		require.Equal(t, "b@h is up", second.takeEvents())
	})
}

func TestPeerCanConnectInboundBetweenDialAttempts(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		b, first := w.start("b@h"), w.start("z@h")
		first.connect("b@h")
		synctest.Wait() // until b has the connection too
		second := w.start("z@h", func(cfg *peers.Config) { cfg.Yield = true })
		connected := make(chan *peers.Conn)
		go func() { connected <- second.connect("b@h") }() // exits once connected
		begin := time.Now()
		time.Sleep(time.Millisecond)
		b.Disconnect("z@h")
		b.connect("z@h")
		require.True(t, (<-connected).Inbound)
		require.Equal(t, time.Millisecond, time.Since(begin))
	})
}

// Disconnect writes the queued signals, and returns only after Processes.Down has been called.
func TestDisconnectFlushesQueuedSignals(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a, b := w.start("a@h"), w.start("b@h")
		c := a.connect("b@h")
		require.NoError(t, c.Post(a.message("b@h", "news")))
		require.True(t, a.Disconnect("b@h"))
		require.Equal(t, []string{"b@h is up", "b@h is down: disconnect"}, a.events)
		require.Equal(t, "a@h is up, news from a@h, a@h is down: connection_closed", b.takeEvents())
		require.Nil(t, a.Conn("b@h"))
		require.Empty(t, a.Conns())
		require.Equal(t, dist.ReasonDisconnect, a.Past("b@h").Reason)
		require.ErrorIs(t, c.Send(t.Context(), a.message("b@h", "late")), gen.ErrNoConnection)
		require.False(t, a.Disconnect("b@h"))
		require.False(t, a.Disconnect("a@h"), "a node can't be disconnected from itself")
	})
}

func TestStopRefusesNewConnectionsButKeepsExistingOnes(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a, b, c := w.start("a@h"), w.start("b@h"), w.start("c@h")
		conn := a.connect("b@h")
		a.dialTime = time.Hour
		dialing := make(chan error)
		go func() { _, err := a.Connect(context.Background(), "c@h", true); dialing <- err }() // exits when the attempt ends
		synctest.Wait()
		a.Stop()
		require.ErrorIs(t, <-dialing, peers.ErrStopping)
		_, err := a.Connect(t.Context(), "c@h", true)
		require.ErrorIs(t, err, peers.ErrStopping)
		require.Nil(t, a.Reach("c@h"))
		_, err = c.Connect(t.Context(), "a@h", true)
		require.Error(t, err)
		require.Equal(t, "a@h is up", b.takeEvents())

		require.NoError(t, conn.Post(a.message("b@h", "bye")))
		a.close(t.Context())
		require.Equal(t, "b@h is up, b@h is down: shutdown", a.takeEvents())
		require.Equal(t, "bye from a@h, a@h is down: connection_closed", b.takeEvents())
	})
}

// Neither Abort nor Close with a canceled context waits for an unresponsive peer.
func TestAbortDoesNotWaitForUnresponsivePeer(t *testing.T) {
	for name, end := range map[string]func(*node){
		"Abort": (*node).Abort,
		"Close": func(n *node) {
			done, cancel := context.WithCancel(context.Background())
			cancel()
			n.close(done)
		},
	} {
		onNetwork(t, func(t *testing.T, w *network) {
			a := w.start("a@h")
			hanging := make(chan struct{})
			b := w.start("b@h", func(cfg *peers.Config) { cfg.Processes = &blockedProcesses{cfg.Processes, hanging} })
			c := a.connect("b@h")
			for range 3 {
				require.NoError(t, c.Post(a.message("b@h", "news")))
				synctest.Wait()
			}
			begin := time.Now()
			end(a)
			require.Equal(t, "b@h is up, b@h is down: shutdown", a.takeEvents())
			require.Zero(t, time.Since(begin), name)
			close(hanging)
			require.Equal(t, "a@h is up, news from a@h, a@h is down: connection_closed", b.takeEvents())
		})
	}
}

// blockedProcesses wraps Processes, and blocks in Signal until free is closed.
type blockedProcesses struct {
	peers.Processes
	free chan struct{}
}

func (h *blockedProcesses) Signal(c *peers.Conn, sig *dist.Signal) error {
	<-h.free
	return h.Processes.Signal(c, sig)
}

func TestGreetingsAreSentFirst(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h", func(cfg *peers.Config) {
			cfg.Greetings = func(c *peers.Conn) []*dist.Signal {
				if c.Hidden() {
					return nil
				}
				from := gen.PID{Node: "a@h", ID: 1, Creation: 1}
				return []*dist.Signal{{Kind: dist.KindSend, From: from, Target: dist.ToName, ToName: "x", Message: gen.Atom("hello")}}
			}
		})
		b := w.start("b@h")
		c := w.start("c@h", func(cfg *peers.Config) { cfg.Self.Flags = dist.Hidden })
		for _, name := range []gen.Atom{"b@h", "c@h"} {
			require.NoError(t, a.Reach(name).Post(a.message(name, "news")))
		}
		require.Equal(t, "a@h is up, hello from a@h, news from a@h", b.takeEvents())
		require.Equal(t, "a@h is up, news from a@h", c.takeEvents())
		require.False(t, a.Conn("b@h").Hidden())
		require.True(t, a.Conn("c@h").Hidden())
	})
}

func TestTotalsIncludeClosedConnections(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		w.start("b@h")
		for n := range 3 {
			c := a.connect("b@h")
			require.NoError(t, c.Post(a.message("b@h", "news")))
			synctest.Wait()
			totals := a.Totals()
			require.EqualValues(t, n+1, totals.SignalsOut)
			require.EqualValues(t, n, totals.Reconnects)
			require.EqualValues(t, n, totals.Downs[dist.ReasonDisconnect])
			a.Disconnect("b@h")
			require.Equal(t, totals.BytesOut, a.Totals().BytesOut)
		}
	})
}

// totalsAtDown reads the totals while a connection that has ended is still being reported as down.
type totalsAtDown struct {
	*node
	seen chan peers.Totals
}

func (n totalsAtDown) Down(*peers.Conn, error) { n.seen <- n.Totals() }

func TestTotalsCountClosingConnectionOnce(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		seen := make(chan peers.Totals, 1)
		a := w.start("a@h", func(cfg *peers.Config) { cfg.Processes = totalsAtDown{cfg.Processes.(*node), seen} })
		w.start("b@h")
		require.NoError(t, a.connect("b@h").Post(a.message("b@h", "news")))
		a.Disconnect("b@h")
		require.EqualValues(t, 1, (<-seen).SignalsOut)
	})
}
