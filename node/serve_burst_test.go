package node

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

// castBurst sends casts to a service that is stalled until the last one has arrived. It returns how many are handled.
func castBurst(t *testing.T, n *Node, service gen.Atom, casts int) (handled int) {
	stalled, resume := make(chan struct{}), make(chan struct{})
	rows := 0
	require.NoError(t, ServeMethods(n, string(service), Methods{
		"stall": func() { close(stalled); <-resume },
		"add":   func() { rows++ },
		"count": func() int { return rows },
	}, Workers(1)))
	require.NoError(t, n.Cast(t.Context(), service, gen.Atom("stall")))
	receive(t, stalled)
	for range casts {
		require.NoError(t, n.Cast(t.Context(), service, gen.Atom("add")))
	}
	close(resume)
	require.Eventually(t, func() bool { return !n.services.Busy() }, patience, patience/1000)
	require.NoError(t, n.Call(testContext(t), service, gen.Atom("count"), etf.OK(&handled)))
	return handled
}

func TestNumberOfQueuedCastsIsNotLimited(t *testing.T) {
	t.Parallel()
	const casts = 110_000
	n := start(t, "a@127.0.0.1", freeport.Get())
	require.Equal(t, casts, castBurst(t, n, "rows", casts))
}

func TestCastsBeyondTheMemoryLimitAreLoggedOnceForEachService(t *testing.T) {
	t.Parallel()
	var log syncLog
	n := start(t, "a@127.0.0.1", freeport.Get(), func(cfg *Config) {
		cfg.maxUnread = 100_000
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	for _, service := range []string{"rows", "orders"} {
		require.InDelta(t, 230, castBurst(t, n, gen.Atom(service), 1000), 30, "the overhead of a cast counts")
		require.Equal(t, 1, strings.Count(log.String(), `msg="messages dropped because a queue is full" process=`+service))
	}
}

func TestStalledServicesAndMailboxesShareOneBudget(t *testing.T) {
	t.Parallel()
	const budget = 2 << 20
	n := start(t, "a@127.0.0.1", freeport.Get(), func(cfg *Config) {
		cfg.maxUnread = budget / 2
		cfg.maxQueued = budget
		cfg.Logger = slog.New(slog.DiscardHandler)
	})
	resume := make(chan struct{})
	var boxes []*Mailbox
	for i := range 4 {
		service := fmt.Sprint("stalled", i)
		require.NoError(t, ServeMethods(n, service, Methods{"add(row)": func([]byte) { <-resume }}))
		box := mailbox(t, n, "")
		boxes = append(boxes, box)
		add := etf.Tuple{gen.Atom("add"), make([]byte, 4000)}
		for range 300 {
			require.NoError(t, n.Cast(t.Context(), gen.Atom(service), add))
			require.NoError(t, n.Send(t.Context(), box.PID(), add))
		}
	}
	require.Greater(t, n.queues.Used(), budget/2)
	require.LessOrEqual(t, n.queues.Used(), budget)

	require.NoError(t, ServeMethods(n, "healthy", Methods{"size(row)": func(row []byte) int { return len(row) }}, Workers(1)))
	require.NoError(t, n.Call(testContext(t), gen.Atom("healthy"), etf.Tuple{gen.Atom("size"), make([]byte, budget)}, etf.OK(new(int))))

	close(resume)
	for _, box := range boxes {
		box.Close()
	}
	require.Eventually(t, func() bool { return n.queues.Used() == 0 }, patience, patience/1000)
}
