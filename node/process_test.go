package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

func twoNodes(t *testing.T, change ...func(*Config)) (a, b *Node) {
	t.Helper()
	port := freeport.Get()
	return start(t, "a@127.0.0.1", port, change...), start(t, "b@127.0.0.1", port, change...)
}

func mailbox(t *testing.T, n *Node, name string) *Mailbox {
	t.Helper()
	m, err := n.Mailbox(name)
	require.NoError(t, err)
	t.Cleanup(m.Close)
	return m
}

// nextMessage waits for the next message of a mailbox.
func nextMessage(t *testing.T, box *Mailbox) Message {
	t.Helper()
	m, err := box.Receive(testContext(t))
	require.NoError(t, err)
	return m
}

// externalPID returns the pid of a process on n as other nodes see it.
func externalPID(n *Node, pid gen.PID) gen.PID {
	pid.Creation = int64(n.Creation())
	return pid
}

// pidSeenBy returns the pid of a mailbox as node n sees it.
func pidSeenBy(n *Node, m *Mailbox) gen.PID {
	if m.node == n {
		return m.PID()
	}
	return externalPID(m.node, m.PID())
}

// roundTrip pings node b from node a. When it returns, b has handled all of a's earlier signals.
func roundTrip(t *testing.T, a, b *Node) {
	t.Helper()
	if a != b {
		_, err := a.Ping(testContext(t), b.Name())
		require.NoError(t, err)
	}
}

func TestMailboxesExchangeMessagesInOrder(t *testing.T) {
	a, b := twoNodes(t)
	x, y := mailbox(t, a, "x"), mailbox(t, b, "y")
	require.NoError(t, x.Send(testContext(t), gen.ProcessID{Name: "y", Node: "b@127.0.0.1"}, etf.Tuple{x.PID(), "hello"}))
	m := nextMessage(t, y)
	require.Equal(t, pidSeenBy(b, x), m.From)
	for i := range 5 {
		require.NoError(t, y.Send(testContext(t), m.From, i))
	}
	for want := range int64(5) {
		m = nextMessage(t, x)
		require.Equal(t, want, m.Body)
	}
}

func TestMailboxFailsIfNameIsTaken(t *testing.T) {
	t.Parallel()
	a := start(t, "a@127.0.0.1", freeport.Get())
	mailbox(t, a, "x")
	_, err := a.Mailbox("x")
	require.ErrorIs(t, err, gen.ErrTaken)
}

func TestReceiveFailsOnTimeoutOrClose(t *testing.T) {
	t.Parallel()
	x := mailbox(t, start(t, "a@127.0.0.1", freeport.Get()), "")
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err := x.Receive(ctx)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	x.Close()
	_, err = x.Receive(testContext(t))
	require.ErrorIs(t, err, ErrMailboxClosed)
}

func TestMailboxMakesAndAnswersCalls(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	x, y := mailbox(t, a, ""), mailbox(t, b, "y")
	record(t, b, "server")
	var answer etf.Tuple
	require.NoError(t, x.Call(testContext(t), gen.ProcessID{Name: "server", Node: "b@127.0.0.1"}, 17, &answer))
	require.Equal(t, etf.Tuple{gen.Atom("echo"), int64(17)}, answer)

	served := make(chan error, 1)
	go func() {
		m, err := y.Receive(testContext(t))
		if err == nil {
			r := m.Body.(*Request)
			err = r.Reply(etf.Tuple{gen.Atom("you_said"), r.Body})
		}
		served <- err
	}()
	require.NoError(t, a.Call(testContext(t), gen.ProcessID{Name: "y", Node: "b@127.0.0.1"}, gen.Atom("hi"), &answer))
	require.Equal(t, etf.Tuple{gen.Atom("you_said"), gen.Atom("hi")}, answer)
	require.NoError(t, <-served)
}

func TestCanceledCallIsRemovedOnBothNodes(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, func(c *Config) { c.MeshInterval = -1 }) // disable the mesh, whose calls would be counted
	y := mailbox(t, b, "y")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	called := make(chan error, 1)
	go func() { called <- a.Call(ctx, gen.ProcessID{Name: "y", Node: "b@127.0.0.1"}, gen.Atom("late"), nil) }()
	m := nextMessage(t, y)
	cancel()
	require.ErrorIs(t, receive(t, called), context.Canceled)
	require.Eventually(t, func() bool { return b.peers.Conn(a.name).Theirs.Len() == 0 }, patience, time.Millisecond)
	require.Error(t, m.Body.(*Request).Reply(1))
	require.Zero(t, a.peers.Conn(b.name).Ours.Len())
}

func TestCallFailsIfDestinationIsMissingOrInvalid(t *testing.T) {
	t.Parallel()
	a, _ := twoNodes(t)
	for _, to := range []any{
		gen.ProcessID{Name: "nobody", Node: "b@127.0.0.1"}, gen.ProcessID{Name: "nobody", Node: "a@127.0.0.1"},
	} {
		require.ErrorIs(t, a.Call(testContext(t), to, 1, nil), gen.ErrProcessUnknown)
	}
	err := a.Call(testContext(t), gen.ProcessID{Name: "x", Node: "nowhere@127.0.0.1"}, 1, nil)
	_, ok := errors.AsType[*ConnectError](err)
	require.True(t, ok, "%v", err)
	require.ErrorContains(t, err, "x on nowhere@127.0.0.1")
	require.Error(t, a.Call(testContext(t), 17, 1, nil), "not an address")
}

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

func TestMailboxTrapsExitSignalsExceptKill(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	x, y := mailbox(t, a, ""), mailbox(t, b, "")
	require.NoError(t, x.Exit(pidSeenBy(a, y), gen.Atom("please")))
	m := nextMessage(t, y)
	require.Equal(t, Exit{From: pidSeenBy(b, x), Reason: &ExitReason{Term: gen.Atom("please")}}, m.Body)
	require.NoError(t, x.Exit(pidSeenBy(a, y), gen.Atom("kill")))
	_, err := y.Receive(testContext(t))
	require.ErrorIs(t, err, ErrMailboxClosed)
}

func TestRPCReturnsResultsAndExceptions(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	for name, fn := range map[string]any{
		"add":   func(x, y int) int { return x + y },
		"fail":  func() error { return errors.New("broken") },
		"panic": func() { panic("ouch") },
	} {
		require.NoError(t, b.Export("m", name, fn))
	}
	var sum int
	require.NoError(t, a.RPC(testContext(t), b.Name(), "m", "add", &sum, 2, 3))
	require.Equal(t, 5, sum)
	require.NoError(t, b.RPC(testContext(t), b.Name(), "m", "add", &sum, 4, 5), "on the same node")
	require.Equal(t, 9, sum)
	err := a.RPC(testContext(t), b.Name(), "m", "add", nil, 1)
	require.ErrorIs(t, err, ErrUndef)
	require.ErrorContains(t, err, "m:add/1 on b@127.0.0.1")
	err = a.RPC(testContext(t), b.Name(), "m", "panic", nil)
	e, ok := errors.AsType[*Exception](err)
	require.True(t, ok, "%v", err)
	require.Equal(t, etf.Tuple{gen.Atom("panic"), []byte("ouch")}, e.Reason)
	require.NotEmpty(t, e.Stack)
}

func TestCanceledRPCCancelsTheFunction(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	stopped := make(chan error, 1)
	ctx, cancel := context.WithCancel(t.Context())
	running := make(chan struct{})
	require.NoError(t, b.Export("m", "wait", func(ctx context.Context) {
		close(running)
		<-ctx.Done()
		stopped <- ctx.Err()
	}))
	go func() { <-running; cancel() }()
	require.ErrorIs(t, a.RPC(ctx, b.Name(), "m", "wait", nil), context.Canceled)
	require.ErrorIs(t, receive(t, stopped), context.Canceled)
}

func TestRPCToErlangNodesFunctionListsPeers(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	var nodes []string
	require.NoError(t, a.RPC(testContext(t), b.Name(), "erlang", "nodes", &nodes))
	require.Equal(t, []string{"a@127.0.0.1"}, nodes)
}

func TestWhereisFindsRegisteredProcess(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	pid, _ := record(t, b, "here")
	found, err := a.Whereis(testContext(t), b.Name(), "here")
	require.NoError(t, err)
	require.Equal(t, externalPID(b, pid), found)
	for _, n := range []*Node{a, b} {
		_, err = n.Whereis(testContext(t), b.Name(), "not_here")
		require.ErrorIs(t, err, gen.ErrProcessUnknown)
	}
}

func TestSendAndCastReachActorByPIDOrName(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	pid, got := record(t, b, "sink")
	pid = externalPID(b, pid)
	for _, to := range []any{pid, gen.ProcessID{Name: "sink", Node: "b@127.0.0.1"}} {
		require.NoError(t, a.Send(testContext(t), to, gen.Atom("sent")))
		require.Equal(t, gen.Atom("sent"), receive(t, got))
		require.NoError(t, a.Cast(testContext(t), to, gen.Atom("cast")))
		require.Equal(t, gen.Atom("cast"), receive(t, got))
	}
	require.NoError(t, b.Send(testContext(t), gen.Atom("sink"), 1))
	require.Equal(t, 1, receive(t, got))
	require.NoError(t, a.Send(testContext(t), gen.ProcessID{Name: "nobody", Node: "nowhere@127.0.0.1"}, 1))
	require.Error(t, a.Send(testContext(t), "sink", 1))
	require.Error(t, a.Send(testContext(t), pid, make(chan int)), "not a term")
}
