package node

import (
	"context"
	"fmt"
	"math"
	"testing"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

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

func TestUnencodableReplyIsReportedToCaller(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	y := mailbox(t, b, "y2")
	served := make(chan error, 1)
	go func() { // exits after replying
		m, err := y.Receive(testContext(t))
		if err == nil {
			err = m.Body.(*Request).Reply(math.Inf(1))
		}
		served <- err
	}()
	var answer etf.Tuple
	require.NoError(t, a.Call(testContext(t), gen.ProcessID{Name: "y2", Node: gen.Atom(b.Name())}, 1, &answer))
	require.Equal(t, gen.Atom("error"), answer[0])
	require.Error(t, <-served)
	require.NoError(t, b.Export("m", "wide", func() gen.Atom { return gen.Atom("\xff") }))
	require.ErrorContains(t, a.RPC(testContext(t), b.Name(), "m", "wide", nil), "UTF-8")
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

func TestPendingCallsAreRemovedWhenCalleeExits(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	y := mailbox(t, b, "y")
	failed := make(chan error, 1)
	go func() { failed <- a.Call(testContext(t), gen.ProcessID{Name: "y", Node: gen.Atom(b.Name())}, 1, nil) }() // exits when y is closed
	nextMessage(t, y)
	y.CloseWith(&ExitReason{Term: gen.Atom("oops")})
	require.ErrorContains(t, <-failed, "oops")
	roundTrip(t, a, b)
	require.Eventually(t, func() bool { return b.peers.Conn(a.name).Theirs.Len() == 0 }, patience, time.Millisecond)
}

// Dropped messages are counted, and the mailbox accepts messages again after some have been read.
func TestFullMailboxDropsMessages(t *testing.T) {
	const limit, more = 1000, 10
	a := start(t, "a@127.0.0.1", freeport.Get(), func(c *Config) { c.maxMailbox, c.maxUnread = limit, 1<<20 })
	x, y := mailbox(t, a, ""), mailbox(t, a, "")
	for i := range limit + more {
		require.NoError(t, x.Send(t.Context(), y.PID(), i))
	}
	require.Eventually(t, func() bool { return a.Stats().MailboxFull == more }, patience, time.Millisecond)

	// While the mailbox is full, calls fail at once, but Exit and Down messages are still queued.
	require.ErrorContains(t, a.Call(testContext(t), y.PID(), 1, etf.OK(nil)), "overloaded")
	z := mailbox(t, a, "")
	require.NoError(t, y.Link(testContext(t), z.PID()))
	_, err := y.Monitor(testContext(t), z.PID())
	require.NoError(t, err)
	z.Close()
	require.Eventually(t, func() bool { y.mu.Lock(); defer y.mu.Unlock(); return len(y.items) == limit+2 }, patience, time.Millisecond)

	for i := range limit {
		m, err := y.Receive(t.Context())
		require.NoError(t, err)
		require.Equal(t, int64(i), m.Body)
	}
	for range 2 {
		m := nextMessage(t, y)
		require.Contains(t, []any{"node.Down", "node.Exit"}, fmt.Sprintf("%T", m.Body))
	}
	require.NoError(t, x.Send(t.Context(), y.PID(), gen.Atom("again")))
	m := nextMessage(t, y)
	require.Equal(t, gen.Atom("again"), m.Body)

	large := etf.Tuple{make([]byte, 400<<10)}
	for dropped := range 2 {
		for range 3 {
			require.NoError(t, x.Send(t.Context(), y.PID(), large))
		}
		full := func() bool { return a.Stats().MailboxFull == uint64(more+1+dropped+1) }
		require.Eventually(t, full, patience, time.Millisecond)
		for range 2 {
			nextMessage(t, y)
		}
	}
}

// busyActor blocks on each message until proceed is closed.
type busyActor struct {
	act.Actor
	begun, proceed chan struct{}
}

func (a *busyActor) HandleMessage(gen.PID, any) error {
	a.begun <- struct{}{}
	<-a.proceed
	return nil
}

func TestCallToActorWithFullMailboxFailsAtOnce(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	busy := &busyActor{begun: make(chan struct{}, 2), proceed: make(chan struct{})}
	defer close(busy.proceed)
	_, err := a.Runtime().SpawnRegister("busy", func() gen.ProcessBehavior { return busy }, gen.ProcessOptions{MailboxSize: 1})
	require.NoError(t, err)
	to := gen.ProcessID{Name: "busy", Node: a.name}
	require.NoError(t, b.Send(testContext(t), to, 1))
	receive(t, busy.begun)
	require.NoError(t, b.Send(testContext(t), to, 2))
	require.ErrorContains(t, b.Call(testContext(t), to, 3, etf.OK(nil)), "overloaded")
	require.EqualValues(t, 1, a.Stats().MailboxFull)
}

func TestStopReachesActorWithFullMailbox(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	busy := &busyActor{begun: make(chan struct{}, 2), proceed: make(chan struct{})}
	pid, err := a.Runtime().Spawn(func() gen.ProcessBehavior { return busy }, gen.ProcessOptions{MailboxSize: 1})
	require.NoError(t, err)
	operator, err := b.Mailbox("")
	require.NoError(t, err)
	ctx := testContext(t)
	_, err = operator.Monitor(ctx, pid)
	require.NoError(t, err)
	require.NoError(t, operator.Send(ctx, pid, 1))
	receive(t, busy.begun)
	require.NoError(t, operator.Send(ctx, pid, 2))

	terminate := etf.Tuple{gen.Atom("terminate"), gen.Atom("normal")}
	require.NoError(t, operator.Send(ctx, pid, etf.Tuple{gen.Atom("system"), etf.Tuple{operator.PID(), 1}, terminate}))
	_, err = b.Ping(ctx, a.Name()) // shows that the request has arrived
	require.NoError(t, err)
	close(busy.proceed)
	for isDown := false; !isDown; {
		m, err := operator.Receive(ctx)
		require.NoError(t, err)
		_, isDown = m.Body.(Down)
	}
}

func TestCallThroughRexIsOverWhenItsReplyArrives(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	n := start(t, "a@127.0.0.1", port, func(c *Config) { c.MaxCalls = 1 })
	require.NoError(t, n.Export("m", "f", func() int { return 7 }))
	caller := start(t, "b@127.0.0.1", port, func(c *Config) { c.MeshInterval = -1 })
	rex := gen.ProcessID{Name: "rex", Node: n.name}
	request := etf.Tuple{gen.Atom("call"), gen.Atom("m"), gen.Atom("f"), etf.List{}, gen.Atom("user")}
	for range 2000 {
		var result any
		require.NoError(t, caller.Call(t.Context(), rex, request, &result))
		require.EqualValues(t, 7, result)
	}
}
