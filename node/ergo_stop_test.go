package node

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
)

// hookedActor is an actor whose Init and Terminate methods call functions, unless those are nil.
type hookedActor struct {
	act.Actor
	init      func() error
	terminate func()
}

func (a *hookedActor) Init(...any) error {
	if a.init == nil {
		return nil
	}
	return a.init()
}

func (a *hookedActor) Terminate(error) {
	if a.terminate != nil {
		a.terminate()
	}
}

func hooked(init func() error, terminate func()) gen.ProcessFactory {
	return func() gen.ProcessBehavior { return &hookedActor{init: init, terminate: terminate} }
}

func TestShutdownDoesNotWaitForInit(t *testing.T) {
	n := start(t, "a@127.0.0.1", freeport.Get())
	begun := make(chan struct{})
	hang := func() error { close(begun); <-n.Done(); return gen.TerminateReasonNormal }
	go n.Runtime().Spawn(hooked(hang, nil), gen.ProcessOptions{}) // exits after the shutdown
	receive(t, begun)
	require.NoError(t, shutdown(n))
}

// essentialApp is an application that stops the node when it ends, and reports whether Stop waited for the shutdown.
type essentialApp struct {
	testApp
	waited chan bool
}

func (a *essentialApp) Terminate(error) {
	a.node.Stop()
	a.waited <- !a.node.IsAlive()
}

func TestStopInApplicationTerminateDoesNotWaitForItself(t *testing.T) {
	n := start(t, "a@127.0.0.1", freeport.Get())
	app := &essentialApp{testApp{members: []gen.ApplicationMemberSpec{{Name: "member", Factory: hooked(nil, nil)}}}, make(chan bool, 1)}
	name, err := n.Runtime().ApplicationLoad(app)
	require.NoError(t, err)
	require.NoError(t, n.Runtime().ApplicationStart(name, gen.ApplicationOptions{}))
	member, err := n.Runtime().ProcessPID("member")
	require.NoError(t, err)
	require.NoError(t, n.Runtime().SendExit(member, gen.TerminateReasonShutdown))
	receive(t, n.Done())
	require.False(t, receive(t, app.waited))
}

type testPool struct {
	act.Pool
	worker gen.ProcessFactory
}

func (p *testPool) Init(...any) (act.PoolOptions, error) {
	return act.PoolOptions{PoolSize: 1, WorkerFactory: p.worker}, nil
}

// heldWorker is a worker that doesn't run until its pool has started. Ergo's pool inspects its first worker, which is a
// data race if that worker is running.
type heldWorker struct {
	responder
	poolStarted, ended chan struct{}
}

func (w *heldWorker) Terminate(error) { close(w.ended) }

func (w *heldWorker) ProcessRun() error {
	<-w.poolStarted
	return w.responder.ProcessRun()
}

func TestCallFailsIfPoolWorkerEndsAbnormally(t *testing.T) {
	a, b := twoNodes(t)
	callers := map[string]func(pool gen.PID) error{
		"another node": func(pool gen.PID) error { return b.Call(testContext(t), pool, 1, nil) },
		"Node.Call":    func(pool gen.PID) error { return a.Call(testContext(t), pool, 1, nil) },
		"an actor": func(pool gen.PID) error {
			result := make(chan error, 1)
			run(t, a, func(p *taskActor) error {
				_, err := p.CallWithTimeout(pool, 1, int(patience.Seconds()))
				result <- err
				return nil
			})
			return receive(t, result)
		},
	}
	handOn := func(reason error) func(*responder, gen.PID, gen.Ref) (any, error) {
		return func(w *responder, from gen.PID, ref gen.Ref) (any, error) {
			ended := w.Behavior().(*heldWorker).ended
			run(t, a, func(p *taskActor) error {
				<-ended
				return p.SendResponse(from, ref, 1)
			})
			return nil, reason
		}
	}
	for name, test := range map[string]struct {
		handle func(*responder, gen.PID, gen.Ref) (any, error)
		want   string
	}{
		"panic":    {func(*responder, gen.PID, gen.Ref) (any, error) { panic("a bug") }, "panic"},
		"error":    {func(*responder, gen.PID, gen.Ref) (any, error) { return nil, errors.New("no disk") }, "no disk"},
		"killed":   {func(w *responder, _ gen.PID, _ gen.Ref) (any, error) { return 1, w.Node().Kill(w.PID()) }, "kill"},
		"normal":   {handOn(gen.TerminateReasonNormal), ""},
		"shutdown": {handOn(gen.TerminateReasonShutdown), ""},
	} {
		for caller, call := range callers {
			started := make(chan struct{})
			worker := func() gen.ProcessBehavior {
				return &heldWorker{responder{handle: test.handle}, started, make(chan struct{})}
			}
			pool := spawn(t, a, func() gen.ProcessBehavior { return &testPool{worker: worker} })
			close(started)
			for range 2 { // the second call goes to a new worker
				if err := call(pool); test.want == "" {
					require.NoError(t, err, "%s, called by %s", name, caller)
				} else {
					require.ErrorContains(t, err, test.want, "%s, called by %s", name, caller)
				}
			}
		}
	}
}

func TestSpawnRegisterDoesNotRepeatInit(t *testing.T) {
	n := start(t, "a@127.0.0.1", freeport.Get())
	for _, result := range []error{gen.ErrTaken, nil} {
		var inits, taken atomic.Int64
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				_, err := n.Runtime().SpawnRegister("one", hooked(func() error { inits.Add(1); return result }, nil), gen.ProcessOptions{})
				if errors.Is(err, gen.ErrTaken) {
					taken.Add(1)
				}
			})
		}
		wg.Wait()
		if result == nil {
			require.Equal(t, []int64{1, 7}, []int64{inits.Load(), taken.Load()})
		} else {
			require.LessOrEqual(t, inits.Load(), taken.Load())
		}
	}
}
