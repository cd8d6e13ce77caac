package node

import (
	"context"
	"math"
	"sync"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

func TestMonitorReportsExitAfterEarlierMessages(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	for _, where := range []*Node{a, b} { // a local target and a remote one
		x := mailbox(t, a, "")
		target := mailbox(t, where, "target")
		byPID, err := x.Monitor(testContext(t), pidSeenBy(a, target))
		require.NoError(t, err)
		byName, err := x.Monitor(testContext(t), gen.ProcessID{Name: "target", Node: gen.Atom(where.Name())})
		require.NoError(t, err)
		taken, err := x.Monitor(testContext(t), pidSeenBy(a, target))
		require.NoError(t, err)
		require.True(t, x.Demonitor(taken))
		require.False(t, x.Demonitor(taken))
		roundTrip(t, a, where)
		require.NoError(t, target.Send(testContext(t), pidSeenBy(where, x), gen.Atom("last words")))
		target.CloseWith(&ExitReason{Term: etf.Tuple{gen.Atom("my"), int64(1)}})
		m := nextMessage(t, x)
		require.Equal(t, gen.Atom("last words"), m.Body, "the DOWN keeps its order")
		refs := map[gen.Ref]any{}
		for range 2 {
			m := nextMessage(t, x)
			down := m.Body.(Down)
			require.Equal(t, "{my,1}", down.Reason.Error())
			refs[down.Ref] = down.Process
		}
		require.Equal(t, map[gen.Ref]any{byPID: pidSeenBy(a, target), byName: gen.ProcessID{Name: "target", Node: gen.Atom(where.Name())}}, refs)
		_, err = x.Monitor(testContext(t), pidSeenBy(a, target))
		require.NoError(t, err)
		m = nextMessage(t, x)
		require.ErrorIs(t, m.Body.(Down).Reason, gen.ErrProcessUnknown)
	}
}

func TestMonitorReportsUnreachableOrDisconnectedNode(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	x := mailbox(t, a, "")
	_, err := x.Monitor(testContext(t), gen.ProcessID{Name: "x", Node: "nowhere@127.0.0.1"})
	require.NoError(t, err)
	m := nextMessage(t, x)
	require.ErrorIs(t, m.Body.(Down).Reason, gen.ErrNoConnection)
	y := mailbox(t, b, "")
	_, err = x.Monitor(testContext(t), pidSeenBy(a, y))
	require.NoError(t, err)
	require.True(t, a.Disconnect(b.Name()))
	m = nextMessage(t, x)
	require.ErrorIs(t, m.Body.(Down).Reason, gen.ErrNoConnection)
}

func TestMonitorOnClosingConnectionReportsNoConnection(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, func(c *Config) { c.MeshInterval = -1 })
	x, y := mailbox(t, a, ""), mailbox(t, b, "")
	require.NoError(t, a.Connect(testContext(t), b.Name()))
	roundTrip(t, a, b)
	c := a.peers.Conn(b.name)
	reached := make(chan struct{})
	proceed := make(chan struct{})
	z := mailbox(t, b, "")
	_, err := a.processes.Relations.Monitor(c, a.ergo.PID(), dist.Signal{To: pidSeenBy(a, z)}, func(gen.Ref, error) { close(reached); <-proceed })
	require.NoError(t, err)
	z.Close()
	<-reached // a's receive loop is now blocked, so it can't notice that the connection is closed
	c.Abort(nil)
	ref, err := x.Monitor(testContext(t), pidSeenBy(a, y))
	close(proceed)
	require.NoError(t, err)
	m := nextMessage(t, x)
	require.Equal(t, ref, m.Body.(Down).Ref)
	require.ErrorIs(t, m.Body.(Down).Reason, gen.ErrNoConnection)
	require.False(t, x.Demonitor(ref))
}

func TestLinkReportsExitAfterEarlierMessages(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	for _, where := range []*Node{a, b} {
		x, y := mailbox(t, a, ""), mailbox(t, where, "")
		require.NoError(t, x.Link(testContext(t), pidSeenBy(a, y)))
		require.NoError(t, x.Unlink(pidSeenBy(a, y)))
		require.NoError(t, x.Link(testContext(t), pidSeenBy(a, y)))
		roundTrip(t, a, where)
		require.NoError(t, y.Send(testContext(t), pidSeenBy(where, x), gen.Atom("last words")))
		y.CloseWith(&ExitReason{Term: gen.Atom("oops")})
		m := nextMessage(t, x)
		require.Equal(t, gen.Atom("last words"), m.Body, "the exit keeps its order")
		m = nextMessage(t, x)
		require.Equal(t, pidSeenBy(a, y), m.From)
		require.Equal(t, "oops", m.Body.(Exit).Reason.Error())
	}
}

func TestRemovedLinkDeliversNoExit(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	x, y := mailbox(t, a, ""), mailbox(t, b, "")
	require.NoError(t, x.Link(testContext(t), pidSeenBy(a, y)))
	require.NoError(t, x.Unlink(pidSeenBy(a, y)))
	roundTrip(t, a, b) // let b handle the unlink first, or the exit signal could be attributed to the second link
	y.Close()
	gone := pidSeenBy(a, y)
	require.Eventually(t, func() bool { _, err := b.Runtime().ProcessState(y.PID()); return err != nil }, patience, time.Millisecond)
	require.NoError(t, x.Link(testContext(t), gone))
	m := nextMessage(t, x)
	require.ErrorIs(t, m.Body.(Exit).Reason, gen.ErrProcessUnknown, "not reason normal, which belongs to the removed link")
}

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
		open := func() int {
			return len(a.peers.Conn(where.name).Ours.All()) + len(where.peers.Conn(a.name).Theirs.All())
		}
		require.Eventually(t, func() bool { return open() == 0 }, patience, time.Millisecond)
		_, err := x.Monitor(testContext(t), target)
		require.NoError(t, err)
		roundTrip(t, a, where)
		require.Eventually(t, func() bool { return open() == 2 }, patience, time.Millisecond)
		x.Close()
		require.Eventually(t, func() bool { return open() == 0 }, patience, time.Millisecond, "monitor of a process of %s", where.Name())
	}
}

func TestLinkToMissingProcessDeliversExit(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	x := mailbox(t, a, "")
	here, there := mailbox(t, a, ""), mailbox(t, b, "")
	gone := []gen.PID{here.PID(), pidSeenBy(a, there)}
	here.Close()
	there.Close()
	for _, pid := range []gen.PID{here.PID(), there.PID()} {
		for _, n := range []*Node{a, b} {
			require.Eventually(t, func() bool { _, err := n.Runtime().ProcessState(pid); return err != nil }, patience, time.Millisecond)
		}
	}
	earlier := here.PID()
	earlier.Creation++
	exit := func(other gen.PID, want error) {
		t.Helper()
		require.NoError(t, x.Link(testContext(t), other))
		m := nextMessage(t, x)
		require.Equal(t, other, m.Body.(Exit).From)
		require.ErrorIs(t, m.Body.(Exit).Reason, want)
	}
	for _, pid := range append(gone, earlier) {
		exit(pid, gen.ErrProcessUnknown)
	}
	for _, node := range []gen.Atom{"nowhere@127.0.0.1", "no_node_name", "short@name"} {
		exit(gen.PID{Node: node, ID: 7, Creation: 7}, gen.ErrNoConnection)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, x.Link(ctx, gen.PID{Node: "nowhere@127.0.0.1", ID: 7, Creation: 7}), context.Canceled)
	x.Close()
	require.Eventually(t, func() bool { return x.Link(testContext(t), gone[1]) != nil }, patience, time.Millisecond)
}

// Linked and monitoring processes must be notified even if the exit reason can't be encoded.
func TestUnencodableExitReasonIsStillReported(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	x, y := mailbox(t, a, ""), mailbox(t, b, "y")
	require.NoError(t, x.Link(testContext(t), pidSeenBy(a, y)))
	_, err := x.Monitor(testContext(t), pidSeenBy(a, y))
	require.NoError(t, err)
	roundTrip(t, a, b)
	y.CloseWith(&ExitReason{Term: math.NaN()})
	for range 2 {
		m := nextMessage(t, x)
		switch body := m.Body.(type) {
		case Exit:
			require.ErrorContains(t, body.Reason, "finite")
		case Down:
			require.ErrorContains(t, body.Reason, "finite")
		default:
			require.Fail(t, "unexpected message", "%v", m)
		}
	}
}

// Monitors, links and calls beyond the per-peer limit are refused at once and counted. Existing ones are not affected.
func TestMonitorsLinksAndCallsAreLimitedPerPeer(t *testing.T) {
	t.Parallel()
	const limit = 20
	a, b := twoNodes(t, func(c *Config) { c.maxRelations, c.MeshInterval = limit, -1 })
	x, y := mailbox(t, a, ""), mailbox(t, b, "y")
	target := pidSeenBy(a, y)
	var refs []gen.Ref
	for range limit {
		ref, err := x.Monitor(testContext(t), target)
		require.NoError(t, err)
		refs = append(refs, ref)
	}
	ref, err := x.Monitor(testContext(t), target)
	require.NoError(t, err)
	m := nextMessage(t, x)
	require.Equal(t, Down{Ref: ref, Process: target, Reason: &ExitReason{Term: gen.Atom("system_limit")}}, m.Body)
	require.NoError(t, x.Link(testContext(t), target))
	m = nextMessage(t, x)
	require.Equal(t, Exit{From: target, Reason: &ExitReason{Term: gen.Atom("system_limit")}}, m.Body)
	require.ErrorContains(t, a.Call(testContext(t), target, 1, nil), "system_limit", "a call is a monitor too")
	require.NoError(t, b.Export("m", "f", func() {}))
	err = a.RPC(testContext(t), b.Name(), "m", "f", nil)
	require.ErrorContains(t, err, "system_limit")
	require.EqualValues(t, 4, b.Stats().Refused)
	for _, ref := range refs {
		require.True(t, x.Demonitor(ref))
	}
	require.NoError(t, a.RPC(testContext(t), b.Name(), "m", "f", nil), "there is room again")

	// Unanswered calls count toward the limit even if they have no monitor.
	request := etf.Tuple{gen.Atom("$gen_call"), etf.Tuple{x.PID(), gen.Atom("tag")}, 1}
	for range limit + 5 {
		require.NoError(t, x.Send(testContext(t), target, request))
	}
	require.ErrorContains(t, a.Call(testContext(t), target, 1, nil), "system_limit")
	require.Eventually(t, func() bool { return b.Stats().Refused == 4+5+2 }, patience, time.Millisecond, "the request arrives after the refused monitor")
}
