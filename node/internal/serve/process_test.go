package serve

import (
	"context"
	"log/slog"
	"math"
	"runtime"
	"slices"
	"testing"
	"time"
	"weak"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/internal/util/memory"
	"gonode/node/internal/process"
)

// newRegistry returns a Registry without a node. Its services can handle calls, but can't be started. The tests of
// package node cover running services.
func newRegistry(tb testing.TB) *Registry {
	log := slog.New(slog.DiscardHandler)
	return New(tb.Context(), Config{
		Queues:    memory.NewBudget(memory.Fixed(math.MaxInt)),
		Streams:   memory.Fixed(math.MaxInt),
		Logger:    log,
		Processes: process.New(process.Config{Node: gen.PID{Node: "a@127.0.0.1"}, Logger: log}),
		MaxBytes:  1 << 20,
		Invoke: func(ctx context.Context, _ CallInfo, f Invocation, invalid error) (any, error) {
			if invalid != nil {
				return nil, invalid
			}
			return f.Call(ctx)
		},
	})
}

func TestFinishedRequestsAreGarbageCollected(t *testing.T) {
	r := newRegistry(t)
	proceed := make(chan struct{})
	cfg := &service{registry: r, workers: 2, options: Options{Queue: 10}, handle: func(context.Context, *task) (any, error) {
		<-proceed
		return nil, context.Canceled
	}}
	s := cfg.newProcess()
	var requests []weak.Pointer[[100]byte]
	for range 6 {
		request := new([100]byte)
		requests = append(requests, weak.Make(request))
		serviceTarget{s}.Call(r.cfg.Processes.NewInbound(gen.PID{}, gen.PID{}, request[:], time.Time{}, func(any, error) error { return nil }))
	}
	_, waiting, _ := s.load()
	require.Equal(t, 4, waiting)
	close(proceed)
	require.Eventually(t, func() bool {
		runtime.GC()
		return s.unfinished() == 0 && !slices.ContainsFunc(requests, func(p weak.Pointer[[100]byte]) bool { return p.Value() != nil })
	}, 10*time.Second, time.Millisecond)
}
