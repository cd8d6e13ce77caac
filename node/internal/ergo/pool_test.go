package ergo_test

import (
	"context"
	"testing"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/node/internal/ergo"
	"gonode/node/nodetest"
)

// pool has a single worker.
type pool struct {
	act.Pool
	worker *worker
}

func (p *pool) Init(...any) (act.PoolOptions, error) {
	return act.PoolOptions{PoolSize: 1, WorkerFactory: func() gen.ProcessBehavior { return p.worker }}, nil
}

// worker replies only to the request "answer". For each call, it first reports how many calls are recorded.
type worker struct {
	act.Actor
	poolStarted chan struct{}
	recorded    chan int
}

// ProcessRun waits for the pool, because Ergo has a data race if the first worker runs while the pool inspects it.
func (w *worker) ProcessRun() error {
	<-w.poolStarted
	return w.Actor.ProcessRun()
}

func (w *worker) HandleCall(_ gen.PID, _ gen.Ref, request any) (any, error) {
	w.recorded <- w.Node().(*ergo.Runtime).PooledCalls()
	if request == gen.Atom("answer") {
		return gen.Atom("ok"), nil
	}
	return nil, nil
}

// caller is an actor that runs the functions that it receives.
type caller struct{ act.Actor }

func (c *caller) HandleMessage(_ gen.PID, f any) error {
	f.(func(gen.Process))(c)
	return nil
}

func TestCallToPoolIsForgottenWhenItEnds(t *testing.T) {
	for _, from := range []string{"another node", "Node.Call", "an actor"} {
		for _, request := range []gen.Atom{"answer", "ignore"} {
			t.Run(from+"/"+string(request), func(t *testing.T) {
				t.Parallel()
				n, other := nodetest.Start(t), nodetest.Start(t)
				rt := n.Runtime().(*ergo.Runtime)
				w := &worker{poolStarted: make(chan struct{}), recorded: make(chan int, 1)}
				pid, err := rt.Spawn(func() gen.ProcessBehavior { return &pool{worker: w} }, gen.ProcessOptions{})
				close(w.poolStarted)
				require.NoError(t, err)

				ctx, giveUp := context.WithCancel(t.Context())
				defer giveUp()
				switch from {
				case "another node":
					go other.Call(ctx, pid, request, nil) // exits when ctx is canceled
				case "Node.Call":
					go n.Call(ctx, pid, request, nil) // exits when ctx is canceled
				default:
					actor, err := rt.Spawn(func() gen.ProcessBehavior { return new(caller) }, gen.ProcessOptions{})
					require.NoError(t, err)
					seconds := map[gen.Atom]int{"answer": 3600, "ignore": 2}[request]
					require.NoError(t, rt.Send(actor, func(p gen.Process) { _, _ = p.CallWithTimeout(pid, request, seconds) }))
				}
				require.Equal(t, 1, <-w.recorded)
				if request == "ignore" {
					giveUp()
				}
				require.Eventually(t, func() bool { return rt.PooledCalls() == 0 }, 20*time.Second, 10*time.Millisecond)
			})
		}
	}
}
