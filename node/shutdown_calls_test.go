package node

import (
	"context"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
)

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
