package node_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/internal/util/pace"
	"gonode/node"
	"gonode/node/nodetest"
)

const (
	reportTime = time.Second
	recordTime = 100 * time.Millisecond
)

// auditedNode is a node with a call in progress that takes reportTime. Its service "audit" takes recordTime for each record.
type auditedNode struct {
	*node.Node
	elixir   *nodetest.Peer
	log      strings.Builder
	recorded atomic.Int64
}

// auditServices are the ways to start the service "audit".
var auditServices = map[string]func(*node.Node, func(context.Context)) error{
	"methods": func(n *node.Node, record func(context.Context)) error {
		return node.ServeMethods(n, "audit", node.Methods{"record": record})
	},
	"one worker": func(n *node.Node, record func(context.Context)) error {
		return node.ServeMethods(n, "audit", node.Methods{"record": record}, node.Workers(1))
	},
	"dedicated worker": func(n *node.Node, record func(context.Context)) error {
		return node.ServeMethods(n, "audit", node.Methods{"record": node.Method{Func: record, Workers: 1}})
	},
	"inline function": func(n *node.Node, record func(context.Context)) error {
		return node.Serve(n, "audit", func(ctx context.Context, _ any) (any, error) { record(ctx); return nil, nil },
			node.Inline(), node.OnMessage(func(ctx context.Context, _ any) { record(ctx) }))
	},
}

// auditSenders are the ways to request a record without waiting for it.
var auditSenders = map[string]func(*auditedNode){
	"remote cast": func(a *auditedNode) { a.elixir.Cast("audit", `:record`) },
	"local cast":  func(a *auditedNode) { _ = a.cast("audit", "record") },
	"local call": func(a *auditedNode) {
		go a.Call(context.Background(), gen.Atom("audit"), gen.Atom("record"), nil) // exits when the node stops
	},
	"forwarded cast": func(a *auditedNode) { a.elixir.Cast("front", `:forward`) },
}

// withAudited runs test in a synctest bubble.
func withAudited(t *testing.T, service string, drainTime time.Duration, test func(*testing.T, *auditedNode)) {
	synctest.Test(t, func(t *testing.T) {
		a := new(auditedNode)
		a.Node, a.elixir = nodetest.Pair(t, warningsTo(&a.log), func(c *node.Config) { c.DrainTime = drainTime })
		require.NoError(t, auditServices[service](a.Node, func(ctx context.Context) {
			select {
			case <-time.After(recordTime):
				a.recorded.Add(1)
			case <-ctx.Done():
			}
		}))
		require.NoError(t, node.ServeMethods(a.Node, "front", node.Methods{
			"report":  func() { time.Sleep(reportTime) },
			"forward": func() { _ = a.cast("audit", "record") },
		}))
		a.elixir.Async("front", `:report`)
		synctest.Wait()
		test(t, a)
	})
}

func (a *auditedNode) cast(service, function gen.Atom) error {
	return a.Cast(context.Background(), service, function)
}

// sendAfter sends count requests after a delay.
func (a *auditedNode) sendAfter(delay time.Duration, count int, send func(*auditedNode)) {
	time.AfterFunc(delay, func() {
		for range count {
			send(a)
		}
	})
}

// stop shuts the node down in two steps, as a program does, and returns how long that took.
func (a *auditedNode) stop(t *testing.T) time.Duration {
	began := time.Now()
	_ = a.Drain(t.Context()) // Shutdown logs a timeout
	require.NoError(t, a.Shutdown(t.Context()))
	return time.Since(began)
}

func TestDrainFinishesWhatServicesReceiveDuringEarlierWork(t *testing.T) {
	for service := range auditServices {
		for sender, send := range auditSenders {
			t.Run(service+"/"+sender, func(t *testing.T) {
				withAudited(t, service, time.Minute, func(t *testing.T, a *auditedNode) {
					a.sendAfter(reportTime-recordTime/2, 40, send)
					require.Less(t, a.stop(t), reportTime+40*recordTime+time.Second/2)
					require.EqualValues(t, 40, a.recorded.Load())
					require.Empty(t, a.log.String())
				})
			})
		}
	}
}

func TestSteadySenderDoesNotProlongDrain(t *testing.T) {
	for sender, send := range auditSenders {
		t.Run(sender, func(t *testing.T) {
			withAudited(t, "one worker", time.Minute, func(t *testing.T, a *auditedNode) {
				const interval = recordTime/2 + time.Millisecond // the service can't keep up
				for i := range 100 {
					a.sendAfter(time.Duration(i)*interval, 1, send)
				}
				const inTime = reportTime/interval + 1
				require.Less(t, a.stop(t), inTime*recordTime+time.Second/2)
				require.GreaterOrEqual(t, a.recorded.Load(), int64(inTime))
				require.Regexp(t, `^\S+ level=WARN msg="work discarded at shutdown" service=audit count=\d+\n$`, a.log.String())
			})
		})
	}
}

func TestShutdownLogsHowMuchWorkItDiscards(t *testing.T) {
	for name, test := range map[string]struct{ drainTime, secondBatch time.Duration }{
		"too late":           {time.Minute, 2 * reportTime},
		"drain_time expires": {2 * reportTime, reportTime / 2},
	} {
		for sender, send := range auditSenders {
			t.Run(name+"/"+sender, func(t *testing.T) {
				withAudited(t, "one worker", test.drainTime, func(t *testing.T, a *auditedNode) {
					a.sendAfter(reportTime/3, 30, send)
					a.sendAfter(test.secondBatch, 10, send)
					a.stop(t)
					require.Equal(t, 1, strings.Count(a.log.String(), "discarded"), a.log.String())
					require.Contains(t, a.log.String(), fmt.Sprintf("service=audit count=%d\n", 40-a.recorded.Load()))
				})
			})
		}
	}
}

func TestDrainFollowsWorkFromServiceToService(t *testing.T) {
	withAudited(t, "methods", time.Minute, func(t *testing.T, a *auditedNode) {
		step := func(next func() error) func() {
			return func() { time.Sleep(reportTime); assert.NoError(t, next()) }
		}
		require.NoError(t, node.ServeMethods(a.Node, "steps", node.Methods{
			"first":  step(func() error { return a.cast("steps", "second") }),
			"second": step(func() error { return a.Call(t.Context(), gen.Atom("last"), gen.Atom("third"), nil) }),
		}))
		require.NoError(t, node.ServeMethods(a.Node, "last", node.Methods{
			"third": step(func() error { return a.cast("audit", "record") }),
		}))
		time.AfterFunc(reportTime/2, func() { a.elixir.Cast("steps", `:first`) })
		a.stop(t)
		require.EqualValues(t, 1, a.recorded.Load())
		require.Empty(t, a.log.String())
	})
}

// A program's Options.Stop runs between Drain and Shutdown.
func TestShutdownFinishesLocalCastsThatFollowDrain(t *testing.T) {
	withAudited(t, "methods", time.Minute, func(t *testing.T, a *auditedNode) {
		require.NoError(t, a.Drain(t.Context()))
		for range 10 {
			require.NoError(t, a.cast("audit", "record"))
		}
		require.NoError(t, a.Shutdown(t.Context()))
		require.EqualValues(t, 10, a.recorded.Load())
	})
}

func TestIdleNodeStopsAtOnce(t *testing.T) {
	withAudited(t, "methods", time.Minute, func(t *testing.T, a *auditedNode) {
		time.Sleep(2 * reportTime)
		require.Less(t, a.stop(t), 10*time.Millisecond)
		require.Empty(t, a.log.String())
	})
}

// A caller may have picked the node just before an OnDrain hook removed it from its process groups.
func TestDrainAcceptsCallsBrieflyAfterItsHooks(t *testing.T) {
	withAudited(t, "methods", time.Minute, func(t *testing.T, a *auditedNode) {
		left := make(chan struct{})
		a.OnDrain(func() { time.Sleep(time.Second); close(left) })
		go a.Drain(t.Context()) // exits before the node has stopped
		<-left
		time.Sleep(90 * time.Millisecond)
		a.elixir.Call("front", `:forward`).Returns(`:ok`)
		time.Sleep(20 * time.Millisecond)
		a.elixir.Call("front", `:forward`).Exits(`:noproc`)
	})
}

func TestDrainDoesNotWaitForAbandonedCall(t *testing.T) {
	for _, service := range []string{"one worker", "dedicated worker"} {
		withAudited(t, service, time.Minute, func(t *testing.T, a *auditedNode) {
			a.elixir.Async("audit", `:record`)
			synctest.Wait()
			a.elixir.Call("audit", `:record`, recordTime/2).Exits(`:timeout`) // it is still queued
			require.Less(t, a.stop(t), reportTime+time.Second/2, service)
			require.EqualValues(t, 1, a.recorded.Load(), service)
			require.Empty(t, a.log.String(), service)
		})
	}
}

// withBuffer is like withAudited, but also starts the service "buffer", whose functions request 8 records in different ways.
func withBuffer(t *testing.T, test func(*testing.T, *auditedNode)) {
	inParallel := func(count int, f func()) {
		var workers sync.WaitGroup
		for range count {
			workers.Go(func() {
				time.Sleep(3 * recordTime)
				f()
			})
		}
		workers.Wait()
	}
	withAudited(t, "methods", time.Minute, func(t *testing.T, a *auditedNode) {
		cast := func(service, function gen.Atom) func() {
			return func() { assert.NoError(t, a.cast(service, function)) }
		}
		record := cast("audit", "record")
		require.NoError(t, node.ServeMethods(a.Node, "buffer", node.Methods{
			"flush":     func() { inParallel(8, record) },
			"to_itself": func() { inParallel(8, cast("buffer", "write")) },
			"in_stages": func() { inParallel(4, cast("stage", "flush")) },
			"write":     func() { time.Sleep(recordTime); record() },
			"behind_backlog": func() {
				for range 4 {
					record()
				}
				inParallel(4, record)
			},
			"from_queue": func() {
				for range 4 {
					cast("buffer", "split")()
				}
			},
			"split": func() {
				time.Sleep(recordTime)
				cast("buffer", "write")()
				cast("buffer", "write")()
			},
		}))
		require.NoError(t, node.ServeMethods(a.Node, "stage", node.Methods{"flush": func() { inParallel(2, record) }}))
		test(t, a)
	})
}

func TestShutdownFinishesCastsFromGoroutinesOfAwaitedWork(t *testing.T) {
	for _, function := range []gen.Atom{"flush", "to_itself", "in_stages", "behind_backlog", "from_queue"} {
		for _, when := range []string{"during Drain", "after Drain"} {
			t.Run(string(function)+"/"+when, func(t *testing.T) {
				withBuffer(t, func(t *testing.T, a *auditedNode) {
					flush := func(a *auditedNode) { assert.NoError(t, a.cast("buffer", function)) }
					if when == "during Drain" {
						a.sendAfter(reportTime-recordTime/2, 1, flush)
					}
					require.NoError(t, a.Drain(t.Context()))
					if when == "after Drain" {
						flush(a)
					}
					require.NoError(t, a.Shutdown(t.Context()))
					require.EqualValues(t, 8, a.recorded.Load())
					require.Empty(t, a.log.String())
				})
			})
		}
	}
}

func TestShutdownFinishesSeveralFlushesThatCastToTheirOwnService(t *testing.T) {
	withBuffer(t, func(t *testing.T, a *auditedNode) {
		require.NoError(t, a.Drain(t.Context()))
		for range 3 {
			require.NoError(t, a.cast("buffer", "to_itself"))
		}
		require.NoError(t, a.Shutdown(t.Context()))
		require.EqualValues(t, 3*8, a.recorded.Load())
	})
}

// castEvery casts to a service at regular intervals until the node has stopped.
func (a *auditedNode) castEvery(interval time.Duration, service gen.Atom) {
	go func() {
		for {
			select {
			case <-time.After(interval):
				_ = a.cast(service, "work")
			case <-a.Done():
				return
			}
		}
	}()
}

// serveWork starts a service whose function "work" takes recordTime, and then calls next.
func (a *auditedNode) serveWork(t *testing.T, name string, next func()) {
	require.NoError(t, node.ServeMethods(a.Node, name, node.Methods{"work": func(ctx context.Context) {
		if pace.Sleep(ctx, recordTime) {
			next()
		}
	}}))
}

func TestOverloadedServicesDoNotProlongLaterWork(t *testing.T) {
	withBuffer(t, func(t *testing.T, a *auditedNode) {
		for _, name := range []string{"first", "second"} {
			a.serveWork(t, name, func() {})
			a.castEvery(recordTime/2+time.Millisecond, gen.Atom(name))
		}
		began := time.Now()
		require.NoError(t, a.Drain(t.Context()))
		require.Less(t, time.Since(began), 2*reportTime+3*recordTime)

		began = time.Now()
		require.NoError(t, a.cast("buffer", "flush"))
		require.NoError(t, a.Shutdown(t.Context()))
		require.Less(t, time.Since(began), 13*recordTime)
		require.EqualValues(t, 8, a.recorded.Load())
	})
}

// Each cast arrives while the work for the previous one is in progress, although no service is overloaded.
func TestDrainEndsIfSteadyWorkOverlaps(t *testing.T) {
	withAudited(t, "methods", time.Minute, func(t *testing.T, a *auditedNode) {
		a.serveWork(t, "first", func() { _ = a.cast("audit", "record") })
		a.castEvery(recordTime*3/2, "first")
		require.Less(t, a.stop(t), reportTime+20*recordTime)
	})
}

// Each consumer casts its next job while the job of the other one is in progress.
func TestQueueConsumersProlongDrainByFewJobs(t *testing.T) {
	const jobTime = 3 * time.Second
	withAudited(t, "methods", time.Minute, func(t *testing.T, a *auditedNode) {
		for _, name := range []string{"mail", "invoices"} {
			work := func(ctx context.Context) { pace.Sleep(ctx, jobTime) }
			require.NoError(t, node.ServeMethods(a.Node, name, node.Methods{"work": work}))
			a.castEvery(jobTime+20*time.Millisecond, gen.Atom(name))
			time.Sleep(jobTime / 2)
		}
		time.Sleep(jobTime)
		require.Less(t, a.stop(t), 3*jobTime)
	})
}

func TestDrainWaitsForExportedFunctionOfDisconnectedCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, caller := nodetest.Start(t), nodetest.Start(t)
		var saved atomic.Bool
		require.NoError(t, n.Export("ledger", "save", func(ctx context.Context) {
			<-ctx.Done()
			time.Sleep(6 * time.Second)
			saved.Store(true)
		}))
		go caller.RPC(t.Context(), n.Name(), "ledger", "save", nil) // exits when the connection closes
		synctest.Wait()
		require.NoError(t, caller.Shutdown(t.Context()))
		synctest.Wait()
		require.Zero(t, n.Stats().Calls, "the call no longer counts toward MaxCalls")

		require.NoError(t, n.Drain(t.Context()))
		require.True(t, saved.Load())
		require.Zero(t, n.Stats().Calls)
	})
}
