package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

type square struct{ N int }

// squareService is the service "squares", with two workers and room for one queued call. It returns an error for 0 and
// panics for 13. For a negative number, it blocks until the call is canceled.
type squareService struct {
	node     *Node
	address  gen.ProcessID
	started  chan int    // receives N from each call that blocks
	canceled chan error  // the context error of each call that blocks
	messages chan string // received by OnMessage
}

func (s *squareService) handle(ctx context.Context, r square) (map[string]int, error) {
	switch {
	case r.N == 0:
		return nil, &etf.Error{Reason: gen.Atom("zero")}
	case r.N == 13:
		panic("unlucky")
	case r.N < 0:
		s.started <- r.N
		<-ctx.Done()
		s.canceled <- ctx.Err()
	}
	return map[string]int{"n": r.N * r.N}, nil
}

// withSquares runs test twice, each time with a new service: once with a remote caller, and once with a local one.
func withSquares(t *testing.T, test func(t *testing.T, s *squareService, caller *Node)) {
	for _, where := range []string{"remote", "local"} {
		t.Run(where, func(t *testing.T) {
			n, caller := twoNodes(t)
			if where == "local" {
				caller = n
			}
			s := &squareService{
				node: n, address: gen.ProcessID{Name: "squares", Node: n.name},
				started: make(chan int, 10), canceled: make(chan error, 10), messages: make(chan string, 10),
			}
			onMessage := OnMessage(func(_ context.Context, text string) { s.messages <- text })
			require.NoError(t, Serve(n, "squares", s.handle, Workers(2), Queue(1), onMessage))
			test(t, s, caller)
		})
	}
}

// fill makes two calls that run and one that waits in the queue. cancelQueued cancels the queued call and waits until
// the service has removed it. cancelRunning cancels the others and waits until all three callers have returned.
func (s *squareService) fill(t *testing.T, caller *Node) (cancelQueued, cancelRunning func()) {
	awaitQueued := func(want int) {
		require.Eventually(t, func() bool { return s.node.Stats().Services["squares"].Waiting == want }, patience, time.Millisecond)
	}
	var calls sync.WaitGroup
	running, stopRunning := context.WithCancel(testContext(t))
	for range 2 {
		calls.Go(func() { caller.Call(running, s.address, square{-1}, nil) })
		receive(t, s.started)
	}
	queued, stopQueued := context.WithCancel(testContext(t))
	calls.Go(func() { caller.Call(queued, s.address, square{-2}, nil) })
	awaitQueued(1)
	return func() { stopQueued(); awaitQueued(0) }, func() { stopRunning(); calls.Wait() }
}

func TestServeRejectsUnconvertibleTypes(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	err := Serve(n, "bad", func(context.Context, int) (struct{ Jobs chan int }, error) { panic("never called") })
	require.ErrorContains(t, err, "jobs: chan int")
	err = Serve(n, "bad", func(context.Context, int) (int, error) { panic("never called") }, OnMessage(func(context.Context, chan int) {}))
	require.ErrorContains(t, err, "chan int")
}

func TestServeFailsIfNameIsTaken(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	nothing := func(context.Context, any) (any, error) { return nil, nil }
	require.NoError(t, Serve(n, "twice", nothing))
	require.ErrorIs(t, Serve(n, "twice", nothing), gen.ErrTaken)
}

func TestServiceRepliesWithResultsAndErrors(t *testing.T) {
	t.Parallel()
	withSquares(t, func(t *testing.T, s *squareService, caller *Node) {
		var out square
		require.NoError(t, caller.Call(testContext(t), s.address, square{7}, etf.OK(&out)))
		require.Equal(t, 49, out.N)

		reason, _ := errors.AsType[*etf.Error](caller.Call(testContext(t), s.address, square{0}, etf.OK(nil)))
		require.Equal(t, gen.Atom("zero"), reason.Reason)

		err := caller.Call(testContext(t), s.address, map[string]string{"n": "x"}, etf.OK(nil))
		require.ErrorContains(t, err, `n: "x" doesn't fit int`)
	})
}

func TestServicePanicReachesCallerWithStack(t *testing.T) {
	t.Parallel()
	withSquares(t, func(t *testing.T, s *squareService, caller *Node) {
		crash, ok := errors.AsType[*ExitReason](caller.Call(testContext(t), s.address, square{13}, nil))
		require.True(t, ok)
		require.Contains(t, etf.FormatLimit(crash.Term, 1<<20), "squareService")
		require.ErrorContains(t, crash, `{panic,<<"unlucky">>}`)
		require.NoError(t, caller.Call(testContext(t), s.address, square{1}, etf.OK(nil)))
	})
}

func TestServiceRejectsCallsWhileQueueIsFull(t *testing.T) {
	t.Parallel()
	withSquares(t, func(t *testing.T, s *squareService, caller *Node) {
		cancelQueued, cancelRunning := s.fill(t, caller)
		defer cancelRunning()
		defer cancelQueued()
		reason, _ := errors.AsType[*etf.Error](caller.Call(testContext(t), s.address, square{1}, etf.OK(nil)))
		require.Equal(t, gen.Atom("overloaded"), reason.Reason)
		require.EqualValues(t, 1, s.node.Stats().Rejected)
	})
}

func TestServiceCancelsRunningAndQueuedCalls(t *testing.T) {
	t.Parallel()
	withSquares(t, func(t *testing.T, s *squareService, caller *Node) {
		cancelQueued, cancelRunning := s.fill(t, caller)
		cancelQueued()
		cancelRunning()
		for range 2 {
			require.ErrorIs(t, receive(t, s.canceled), context.Canceled)
		}
		require.NoError(t, caller.Call(testContext(t), s.address, square{1}, etf.OK(nil)))
		require.Empty(t, s.started, "the queued call must never start")
	})
}

func TestOnMessageReceivesCastsAndValidMessages(t *testing.T) {
	t.Parallel()
	withSquares(t, func(t *testing.T, s *squareService, caller *Node) {
		require.NoError(t, caller.Cast(testContext(t), s.address, "cast"))
		require.NoError(t, caller.Send(testContext(t), s.address, 17)) // not a string, so it is dropped
		require.NoError(t, caller.Send(testContext(t), s.address, "message"))
		require.Equal(t, "cast", receive(t, s.messages))
		require.Equal(t, "message", receive(t, s.messages))
	})
}

func TestCallStartsAfterEarlierCastsFromItsSender(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	for _, workers := range []int{1, 10} {
		var handled atomic.Int64
		name := fmt.Sprint("ordered", workers)
		require.NoError(t, Serve(a, name, func(context.Context, any) (int64, error) { return handled.Load(), nil },
			Workers(workers), OnMessage(func(context.Context, int) { handled.Add(1) })))
		to := gen.ProcessID{Name: gen.Atom(name), Node: a.name}
		x := mailbox(t, b, "")
		for round := range int64(50) {
			for range 20 {
				require.NoError(t, x.Cast(testContext(t), to, 1))
			}
			var seen int64
			require.NoError(t, x.Call(testContext(t), to, nil, etf.OK(&seen)))
			require.Equal(t, 20*(round+1), seen, "%d workers", workers)
		}
	}
}

func TestSingleWorkerServiceNeedsNoLocks(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	sum, calls := 0, 0 // deliberately unsynchronized, so that the race detector catches overlapping functions
	require.NoError(t, Serve(a, "sum", func(_ context.Context, n int) (int, error) { calls++; sum += n; return sum, nil },
		Workers(1), OnMessage(func(_ context.Context, n int) { sum += n })))
	to := gen.ProcessID{Name: "sum", Node: a.name}
	var callers sync.WaitGroup
	for range 20 {
		callers.Go(func() {
			for range 20 {
				if err := errors.Join(b.Cast(testContext(t), to, 1), b.Call(testContext(t), to, 1, etf.OK(nil))); err != nil {
					t.Error(err)
				}
			}
		})
	}
	callers.Wait()
	var total int
	require.NoError(t, b.Call(testContext(t), to, 0, etf.OK(&total)))
	require.Equal(t, 800, total)
}

func TestServiceOutlivesClientsAndRestartsWhenKilled(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer // safe without a lock, because it is read only after the shutdown
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	b := start(t, "b@127.0.0.1", port)
	pids := make(chan gen.PID, 10)
	require.NoError(
		t,
		Serve(a, "echo", func(_ context.Context, n int) (int, error) { return n, nil }, OnStart(func(pid gen.PID) { pids <- pid })),
	)
	pid := receive(t, pids)
	client := mailbox(t, b, "")
	require.NoError(t, client.Link(testContext(t), externalPID(a, pid)))
	client.CloseWith(&ExitReason{Term: gen.Atom("crashed")})
	roundTrip(t, b, a)
	to := gen.ProcessID{Name: "echo", Node: a.name}
	require.NoError(t, b.Call(testContext(t), to, 1, nil))
	require.Empty(t, pids)
	for _, reason := range []gen.Atom{"shutdown", "kill"} {
		require.NoError(t, b.Exit(gen.PID{}, externalPID(a, pid), reason))
		again := receive(t, pids)
		require.NotEqual(t, pid, again)
		pid = again
		require.NoError(t, b.Call(testContext(t), to, 1, nil))
		require.NoError(t, a.Health())
	}
	require.NoError(t, shutdown(a))
	for _, reason := range []string{"shutdown", "kill"} {
		require.Equal(t, 1, strings.Count(log.String(), "name=echo reason="+reason), log.String())
	}
}

// supervisor is an Ergo supervisor with one child.
type supervisor struct {
	act.Supervisor
	actor gen.ProcessFactory
}

func (s *supervisor) Init(...any) (act.SupervisorSpec, error) {
	return act.SupervisorSpec{
		Children: []act.SupervisorChildSpec{{Name: "order", Factory: s.actor}},
		Restart:  act.SupervisorRestart{Strategy: act.SupervisorStrategyPermanent, Intensity: 3, Period: 60},
	}, nil
}

// Here, the required process is a supervisor that gives up after too many restarts.
func TestHealthFailsWithoutRequiredProcess(t *testing.T) {
	t.Parallel()
	a := start(t, "a@127.0.0.1", freeport.Get())
	a.Require("orders")
	require.ErrorContains(t, a.Health(), "orders")
	fail := make(chan struct{})
	actor := func() gen.ProcessBehavior {
		return &taskActor{do: func(*taskActor) error { <-fail; return errors.New("no database") }}
	}
	_, err := a.Runtime().SpawnRegister("orders", func() gen.ProcessBehavior { return &supervisor{actor: actor} }, gen.ProcessOptions{})
	require.NoError(t, err)
	require.NoError(t, a.Health())
	close(fail)
	require.Eventually(t, func() bool { return a.Health() != nil }, patience, time.Millisecond)
}

type panickingResult struct{}

func (panickingResult) MarshalETF() (any, error) { panic("boom") }

func TestPanicWhileEncodingReplyFailsTheCall(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	require.NoError(t, Serve(a, "bomb", func(context.Context, any) (panickingResult, error) { return panickingResult{}, nil }))
	for _, n := range []*Node{a, b} {
		require.ErrorContains(t, n.Call(testContext(t), gen.ProcessID{Name: "bomb", Node: a.name}, 1, etf.OK(new(any))), "boom")
	}
}

func TestUnhandledCastsAreCountedAndLoggedOnce(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer // safe without a lock, because it is read only after the shutdown
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	b := start(t, "b@127.0.0.1", port)
	require.NoError(t, Serve(a, "silent", func(context.Context, any) (any, error) { return nil, nil }))
	require.NoError(t, b.Connect(testContext(t), a.Name()))
	for range 2 {
		require.NoError(t, b.Cast(testContext(t), gen.ProcessID{Name: "silent", Node: a.name}, 1))
		require.NoError(t, b.peers.Conn(a.name).Send(testContext(t), &dist.Signal{
			Kind: dist.KindSpawnRequest, Ref: b.processes.MakeRef(), From: b.ergo.PID(), GroupLeader: b.ergo.PID(),
			Module: "erpc", Function: "execute_cast", Arity: 3,
			Message: etf.List{gen.Atom("shop"), gen.Atom("order"), etf.List{1}}, Options: etf.List{},
		}))
	}
	require.Eventually(t, func() bool { return a.Stats().Undelivered == 4 }, patience, time.Millisecond)
	require.NoError(t, shutdown(a))
	for _, lost := range []string{"service=silent", "function=shop:order/1"} {
		require.Equal(t, 1, strings.Count(log.String(), lost), log.String())
	}
}

func TestUnknownFunctionFailsWithNoConnectionDuringStartup(t *testing.T) {
	t.Parallel()
	exported := make(chan struct{})
	a, b := twoNodes(t, func(c *Config) { c.Exported = exported })
	require.NoError(t, a.Export("shop", "price", func() int { return 7 }))
	require.NoError(t, b.RPC(testContext(t), a.Name(), "shop", "price", nil))
	require.ErrorIs(t, b.RPC(testContext(t), a.Name(), "shop", "total", nil), gen.ErrNoConnection)
	close(exported)
	require.ErrorIs(t, b.RPC(testContext(t), a.Name(), "shop", "total", nil), ErrUndef)
}

func TestLocalActorCallsDoNotLeakMemory(t *testing.T) {
	a := start(t, "a@127.0.0.1", freeport.Get())
	require.NoError(t, Serve(a, "echo", func(_ context.Context, n int) (int, error) { return n, nil }))
	const calls = 5000
	objects := func() uint64 {
		done := make(chan error, 1)
		run(t, a, func(x *taskActor) error {
			for i := range calls {
				if _, err := x.Call(gen.Atom("echo"), i); err != nil {
					done <- err
					return nil
				}
			}
			done <- nil
			return nil
		})
		require.NoError(t, receive(t, done))
		runtime.GC()
		runtime.GC() // the second collection empties sync.Pools
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapObjects
	}
	before := objects()
	require.Less(t, objects(), before+calls/2)
}
