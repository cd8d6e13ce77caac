package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

func TestLocalCallsBehaveLikeRemoteCalls(t *testing.T) {
	n := start(t, "here@127.0.0.1", freeport.Get())
	x, y := mailbox(t, n, "x"), mailbox(t, n, "y")
	to := gen.ProcessID{Name: "y", Node: gen.Atom(n.Name())}

	t.Run("answer", func(t *testing.T) {
		go func() { // exits after replying
			if m, err := y.Receive(testContext(t)); err == nil {
				_ = y.Send(t.Context(), m.From, m.From)
				r := m.Body.(*Request)
				_ = r.Reply(etf.Tuple{gen.Atom("you_said"), r.Body})
			}
		}()
		var answer etf.Tuple
		require.NoError(t, x.Call(testContext(t), y.PID(), gen.Atom("hi"), &answer))
		require.Equal(t, etf.Tuple{gen.Atom("you_said"), gen.Atom("hi")}, answer)
		m := nextMessage(t, x)
		require.Equal(t, x.PID(), m.Body, "a mailbox knows who calls it")
		require.Equal(t, y.PID(), m.From)
	})
	t.Run("canceled", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		called := make(chan error, 1)
		go func() { called <- n.Call(ctx, to, gen.Atom("late"), nil) }() // exits when ctx is canceled
		m, err := y.Receive(testContext(t))
		cancel()
		require.NoError(t, err)
		require.ErrorIs(t, <-called, context.Canceled)
		require.Error(t, m.Body.(*Request).Reply(1), "the caller has canceled the call")
		require.Zero(t, n.peers.Self().Ours.Len())
	})
	t.Run("nobody", func(t *testing.T) {
		gone := mailbox(t, n, "")
		gone.Close()
		require.Eventually(t, func() bool {
			return errors.Is(n.Call(testContext(t), gone.PID(), 1, nil), gen.ErrProcessUnknown)
		}, patience, time.Millisecond)
		require.ErrorIs(t, n.Call(testContext(t), gen.Atom("nobody"), 1, nil), gen.ErrProcessUnknown)
		require.ErrorIs(t, n.Call(testContext(t), gen.Alias(n.processes.MakeRef()), 1, nil), gen.ErrUnsupported)
		require.ErrorIs(t, x.Call(testContext(t), x.PID(), 1, nil), gen.ErrNotAllowed)
	})
	t.Run("the process ends", func(t *testing.T) {
		reason := &ExitReason{Term: gen.Atom("boom")}
		go func() { // exits after receiving the request
			if _, err := y.Receive(testContext(t)); err == nil {
				y.CloseWith(reason)
			}
		}()
		err := n.Call(testContext(t), to, 1, nil)
		got, ok := errors.AsType[*ExitReason](err)
		require.True(t, ok, "%v", err)
		require.Equal(t, gen.Atom("boom"), got.Term)
	})
}

// This test is only meaningful with the race detector.
func TestCanceledLocalCallsDoNotRaceWithShutdown(t *testing.T) {
	t.Parallel()
	n := start(t, "here@127.0.0.1", freeport.Get())
	y := mailbox(t, n, "")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 10 {
		require.ErrorIs(t, n.Call(ctx, y.PID(), 1, nil), context.Canceled)
	}
	require.NoError(t, n.Shutdown(testContext(t)))
	require.Error(t, n.Call(testContext(t), y.PID(), 1, nil))
}

func TestShutdownWithoutDeadlineAbandonsUnansweredCall(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, func(c *Config) { c.drainTime = 50 * time.Millisecond })
	box := mailbox(t, a, "box")
	ended := make(chan error, 1)
	go func() { ended <- b.Call(context.Background(), gen.ProcessID{Name: "box", Node: a.name}, 1, nil) }() // exits when a stops
	nextMessage(t, box)
	require.NoError(t, a.Shutdown(context.Background()))
	require.Error(t, <-ended)
}

func TestShutdownFailsPendingLocalCalls(t *testing.T) {
	t.Parallel()
	n := start(t, "here@127.0.0.1", freeport.Get())
	y := mailbox(t, n, "")
	ended := make(chan error, 1)
	go func() { ended <- n.Call(context.Background(), y.PID(), 1, nil) }() // exits when the node stops
	nextMessage(t, y)
	require.NoError(t, n.Shutdown(testContext(t)))
	require.Error(t, <-ended)
}
