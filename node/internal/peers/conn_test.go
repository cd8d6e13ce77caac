package peers_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/util/blocking"
	"gonode/node/internal/peers"
)

// The test also checks that modifying a message after it was queued has no effect, because it has already been encoded.
func TestSignalsAreQueuedInOrderWhileDialing(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a, b := w.start("a@h"), w.start("b@h")
		a.dialTime = time.Second
		c := a.Reach("b@h")
		require.Same(t, c, a.Reach("b@h"))
		require.False(t, c.IsUp())
		require.Nil(t, a.Conn("b@h"))
		reused := etf.List{gen.Atom("first")}
		first := a.message("b@h", "")
		first.Message = reused
		require.NoError(t, c.Post(first))
		reused[0] = gen.Atom("changed")
		require.NoError(t, c.Send(t.Context(), a.message("b@h", "second")))
		require.Equal(t, 2, a.Totals().Waiting)
		time.Sleep(time.Second)
		require.Equal(t, "a@h is up, [first] from a@h, second from a@h", b.takeEvents())
		require.Same(t, c, a.Conn("b@h"))
		require.True(t, c.IsUp())
		require.True(t, c.Claimed())
		require.Zero(t, a.Totals().Waiting)
	})
}

func TestSendLimitAppliesWhileDialing(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h", func(cfg *peers.Config) { cfg.Conn.SendLimit = 200 })
		b := w.start("b@h")
		a.dialTime = time.Minute
		c := a.Reach("b@h")
		require.NoError(t, c.Post(a.message("b@h", "one")))
		require.NoError(t, c.Post(a.message("b@h", "two")))
		require.ErrorIs(t, c.Post(a.message("b@h", "three")), gen.ErrProcessMailboxFull)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		announced := false
		notifying := blocking.Notify(short, func() { announced = true })
		require.ErrorIs(t, c.Send(notifying, a.message("b@h", "four")), context.DeadlineExceeded)
		require.True(t, announced)
		require.ErrorIs(t, c.Send(short, a.message("b@h", "five")), context.DeadlineExceeded)
		require.NoError(t, c.Send(t.Context(), a.message("b@h", "six")))
		require.Equal(t, "a@h is up, one from a@h, two from a@h, six from a@h", b.takeEvents())
	})
}

func TestSendEncodedReportsBlockingOnSlowPeer(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h", func(cfg *peers.Config) { cfg.Conn.SendLimit = 1 })
		free := make(chan struct{})
		b := w.start("b@h", func(cfg *peers.Config) { cfg.Processes = &blockedProcesses{cfg.Processes, free} })
		c := a.connect("b@h")
		waited := 0
		time.AfterFunc(time.Second, func() { close(free) })
		for _, text := range []gen.Atom{"one", "two", "three", "four"} {
			require.NoError(t, c.SendEncoded(t.Context(), a.message("b@h", text), func(int) { waited++ }))
			synctest.Wait()
		}
		require.Equal(t, 1, waited)
		require.Equal(t, "a@h is up, one from a@h, two from a@h, three from a@h, four from a@h", b.takeEvents())
	})
}

// Signals that were queued after the unsupported one are still delivered.
func TestUnsupportedQueuedSignalIsLoggedAndSkipped(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		a.dialTime = time.Second
		b := w.start("b@h", func(cfg *peers.Config) { cfg.Self.Flags &^= dist.FlagAlias | dist.FlagAltactSig })
		c := a.Reach("b@h")
		reply := a.message("b@h", "reply")
		reply.Target, reply.ToAlias = dist.ToAlias, gen.Ref{Node: "b@h", Creation: 1, ID: [3]uint64{1}}
		require.NoError(t, c.Post(reply))
		require.NoError(t, c.Post(a.message("b@h", "news")))
		time.Sleep(time.Second)
		require.Equal(t, "a@h is up, news from a@h", b.takeEvents())
		require.Equal(t, 1, a.logged(`msg="message not sent" peer=b@h error="send to b@h: not supported by the peer"`))
	})
}

func TestMonitorsAreSkippedIfPeerDoesNotSupportThem(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		a.dialTime = time.Second
		b := w.start("b@h", func(cfg *peers.Config) { cfg.Self.Flags &^= dist.FlagDistMonitorName })
		c := a.Reach("b@h")
		for _, kind := range []dist.Kind{dist.KindMonitor, dist.KindDemonitor} { // only the first one is queued
			sig := a.message("b@h", "")
			sig.Kind, sig.Ref, sig.Message = kind, reference(1), nil
			require.NoError(t, c.Post(sig))
			time.Sleep(2 * time.Second)
		}
		require.Equal(t, "a@h is up", b.takeEvents())
		require.Zero(t, a.logged("message not sent"))
	})
}

// call is a peers.Dependent that sends its error to a channel when the connection is lost.
type call struct{ lost chan error }

func (c call) Lost(err error) { c.lost <- err }

func reference(n uint64) gen.Ref { return gen.Ref{Node: "a@h", Creation: 1, ID: [3]uint64{n}} }

// When the attempt to connect fails, pending calls are notified, and the dropped messages are counted and logged.
func TestQueuedWorkFailsIfPeerIsUnreachable(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		a.dialTime = time.Second
		lose := func() {
			c := a.Reach("b@h")
			waiting := call{make(chan error, 1)}
			require.NoError(t, c.Ours.Add(reference(1), waiting))
			monitor := a.message("b@h", "")
			monitor.Kind, monitor.Message = dist.KindMonitor, nil
			for _, sig := range []*dist.Signal{a.message("b@h", "one"), monitor, a.message("b@h", "two")} {
				require.NoError(t, c.Post(sig))
			}
			<-c.Ended()
			require.ErrorIs(t, <-waiting.lost, gen.ErrNoConnection)
			require.ErrorIs(t, c.Post(a.message("b@h", "late")), gen.ErrNoConnection)
			require.ErrorIs(t, c.Ours.Add(reference(2), waiting), gen.ErrNoConnection)
			synctest.Wait()
		}
		lose()
		lose()
		require.Equal(t, map[gen.Atom]uint64{"b@h": 4}, a.Totals().Lost)
		require.Equal(t, 1, a.logged("dropped messages"), "once")

		b := w.start("b@h")
		a.connect("b@h")
		delete(w.nodes, "b@h")
		b.close(t.Context())
		synctest.Wait()
		lose()
		require.EqualValues(t, 6, a.Totals().Lost["b@h"])
		require.Equal(t, 2, a.logged("dropped messages"), "and again after it was up")
	})
}

func TestPerNodeDropCountersAreLimited(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		for i := range 600 {
			a.Lost(gen.Atom(fmt.Sprintf("n%d@h", i)), 2, errUnreachable)
		}
		lost := a.Totals().Lost
		require.EqualValues(t, 200, lost["other"])
		require.EqualValues(t, 2, lost["n499@h"])
		require.Len(t, lost, 501)
	})
}

func TestDependentsAreLimitedAndNotifiedOnDisconnect(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h", func(cfg *peers.Config) { cfg.MaxOpen = 2 })
		b := w.start("b@h")
		c := a.connect("b@h")
		ours, theirs := call{make(chan error, 10)}, call{make(chan error, 10)}
		for n := range uint64(3) {
			require.NoError(t, c.Ours.Add(reference(n), ours))
		}
		require.NoError(t, c.Theirs.Add(reference(1), theirs))
		require.NoError(t, c.Theirs.Add(reference(2), theirs))
		require.ErrorIs(t, c.Theirs.Add(reference(3), theirs), peers.ErrTooMany)
		require.Equal(t, theirs, c.Theirs.Take(reference(2)))
		require.Nil(t, c.Theirs.Get(reference(2)))
		require.Len(t, c.Theirs.All(), 1)

		b.close(t.Context())
		<-c.Gone()
		require.Len(t, ours.lost, 3)
		require.Len(t, theirs.lost, 1)
		require.Empty(t, c.Ours.All())
	})
}

func TestSelfConnectionDeliversImmediately(t *testing.T) {
	onNetwork(t, func(t *testing.T, w *network) {
		a := w.start("a@h")
		c := a.Self()
		require.Same(t, c, a.Conn("a@h"))
		require.Same(t, c, a.Reach("a@h"))
		require.True(t, c.IsSelf() && c.IsUp() && c.Claimed())
		require.NoError(t, c.Post(a.message("a@h", "note")))
		require.Equal(t, "note from a@h", a.takeEvents())
		for n := range uint64(10) {
			require.NoError(t, c.Theirs.Add(reference(n), call{}), "a node doesn't limit itself")
			c.Theirs.Take(reference(n))
		}
		a.close(t.Context())
		<-c.Ended()
	})
}
