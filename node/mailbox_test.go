package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
	"gonode/node/internal/process"
)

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

// Dropped messages are counted, and the mailbox accepts messages again after some have been read.
func TestFullMailboxDropsMessages(t *testing.T) {
	const size, more = 1 << 20, 10
	limit := size / (itemOverhead + process.SizeOf(int64(0)))
	a := start(t, "a@127.0.0.1", freeport.Get(), func(c *Config) { c.maxUnread = size })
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

func TestMessagesMayArriveWhileMailboxStarts(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	var opening atomic.Value
	opening.Store(gen.Atom("box0"))
	var sender sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	sender.Go(func() {
		for ctx.Err() == nil {
			_ = n.Send(ctx, opening.Load(), gen.Atom("hello"))
		}
	})
	for i := range 20 {
		name := fmt.Sprintf("box%d", i)
		opening.Store(gen.Atom(name))
		box, err := n.Mailbox(name)
		require.NoError(t, err)
		nextMessage(t, box)
		box.Close()
	}
	cancel()
	sender.Wait()
}
