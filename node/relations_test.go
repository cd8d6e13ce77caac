package node

import (
	"sync"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/internal/testkit/freeport"
)

// A link or monitor to a process that has exited must fire even while the notifications for its earlier monitors are
// pending.
func TestLinkOrMonitorToExitedProcessFiresAtOnce(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	x := mailbox(t, a, "")
	y := mailbox(t, b, "")
	z := mailbox(t, b, "")
	busy := make(chan struct{})
	free := sync.OnceFunc(func() { close(busy) })
	defer free()
	_, err := b.processes.Relations.Monitor(b.peers.Self(), b.ergo.PID(), dist.Signal{To: z.PID()}, func(gen.Ref, error) { <-busy })
	require.NoError(t, err)
	earlier := mailbox(t, b, "")
	_, err = earlier.Monitor(testContext(t), y.PID())
	require.NoError(t, err)
	z.Close() // the goroutine that sends notifications now blocks on busy
	y.Close()
	require.Eventually(t, func() bool { _, err := b.Runtime().ProcessState(y.PID()); return err != nil }, patience, time.Millisecond)

	gone := pidSeenBy(a, y)
	require.NoError(t, x.Link(testContext(t), gone))
	m := nextMessage(t, x)
	require.Equal(t, gone, m.From)
	require.ErrorIs(t, m.Body.(Exit).Reason, gen.ErrProcessUnknown)
	ref, err := x.Monitor(testContext(t), gone)
	require.NoError(t, err)
	m = nextMessage(t, x)
	require.Equal(t, ref, m.Body.(Down).Ref)
	require.ErrorIs(t, m.Body.(Down).Reason, gen.ErrProcessUnknown)

	free()
	nextMessage(t, earlier)
	roundTrip(t, a, b)
	require.NoError(t, x.Send(testContext(t), x.PID(), gen.Atom("nothing more")))
	m = nextMessage(t, x)
	require.Equal(t, gen.Atom("nothing more"), m.Body)
}

func TestLinkToExitingProcessDeliversOneExit(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	var linkers [8]*Mailbox
	for i := range linkers {
		linkers[i] = mailbox(t, n, "")
	}
	ctx := testContext(t)
	for range 2000 {
		y := mailbox(t, n, "")
		linked := make(chan error)
		for _, x := range linkers {
			go func() { linked <- x.Link(ctx, y.PID()) }() // exits when Link returns
		}
		y.Close()
		for range linkers {
			require.NoError(t, <-linked)
		}
		for _, x := range linkers {
			m, err := x.Receive(ctx)
			require.NoError(t, err)
			require.Equal(t, y.PID(), m.Body.(Exit).From)
		}
	}
	for _, x := range linkers {
		require.NoError(t, x.Send(testContext(t), x.PID(), gen.Atom("nothing more")))
		m := nextMessage(t, x)
		require.Equal(t, gen.Atom("nothing more"), m.Body)
	}
}

// The test checks three rules: each process is notified when the other exits, the reason normal doesn't kill an actor, and
// a removed link has no effect.
func TestLocalLinksFollowErlangRules(t *testing.T) {
	n := start(t, "a@127.0.0.1", freeport.Get())
	actor, got := record(t, n, "actor")
	x := mailbox(t, n, "")
	y := mailbox(t, n, "")
	z := mailbox(t, n, "")
	for _, m := range []*Mailbox{x, y, z} {
		require.NoError(t, n.Link(testContext(t), actor, m.PID()))
	}
	require.NoError(t, x.Unlink(actor))
	x.CloseWith(&ExitReason{Term: gen.Atom("unheard")})
	y.Close()
	require.Equal(t, gen.MessageExitPID{PID: y.PID(), Reason: gen.TerminateReasonNormal}, receive(t, got))
	require.NoError(t, n.Exit(z.PID(), actor, gen.Atom("oops")))
	m := nextMessage(t, z)
	require.Equal(t, actor, m.From)
	require.Equal(t, "oops", m.Body.(Exit).Reason.Error())
}

// The monitored process may be local or remote.
func TestMonitorsAreRemovedOnBothSidesWhenWatcherExits(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	for _, where := range []*Node{a, b} {
		target := pidSeenBy(a, mailbox(t, where, ""))
		x := mailbox(t, a, "")
		require.NoError(t, x.Send(testContext(t), target, 1)) // establishes the connection
		roundTrip(t, a, where)
		open := func() int { return a.peers.Conn(where.name).Ours.Len() + where.peers.Conn(a.name).Theirs.Len() }
		require.Eventually(t, func() bool { return open() == 0 }, patience, time.Millisecond)
		_, err := x.Monitor(testContext(t), target)
		require.NoError(t, err)
		roundTrip(t, a, where)
		require.Eventually(t, func() bool { return open() == 2 }, patience, time.Millisecond)
		x.Close()
		require.Eventually(t, func() bool { return open() == 0 }, patience, time.Millisecond, "monitor of a process of %s", where.Name())
	}
}
