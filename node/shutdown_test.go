package node_test

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/internal/ergo"
	"gonode/node/nodetest"
)

// warningsTo makes a node write its warnings and errors to log.
func warningsTo(log *strings.Builder) func(*node.Config) {
	return func(c *node.Config) {
		c.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
}

// job is a piece of work that a client has asked for.
type job struct {
	kind     string
	duration time.Duration
	sent     time.Time
	returned time.Time // when the client got its result
	err      error     // the client's result

	started  atomic.Bool
	finished atomic.Pointer[time.Time] // nil if the job hasn't run, or was canceled
}

// jobs records the jobs of a test. Requests identify a job by its index.
type jobs struct {
	mu  sync.Mutex
	all []*job
}

func (js *jobs) add(j *job) int {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.all = append(js.all, j)
	return len(js.all) - 1
}

func (js *jobs) run(ctx context.Context, id int) {
	js.mu.Lock()
	j := js.all[id]
	js.mu.Unlock()
	j.started.Store(true)
	select {
	case <-time.After(j.duration):
		j.finished.Store(new(time.Now()))
	case <-ctx.Done():
	}
}

// serve runs jobs for calls, casts, streams and RPCs, and returns the clients that request them or use n in other ways.
func (js *jobs) serve(t *testing.T, n *node.Node, elixir *nodetest.Peer, workers int) map[string]func(*node.Mailbox, int) error {
	var service gen.PID
	require.NoError(t, n.Export("jobs", "run", js.run))
	require.NoError(t, node.ServeMethods(n, "jobs", node.Methods{
		"run(id)": js.run,
		"stream(id)": func(ctx context.Context, id int) iter.Seq[int] {
			return func(yield func(int) bool) { yield(1); js.run(ctx, id); yield(2) }
		},
	}, node.Workers(workers), node.OnStart(func(pid gen.PID) { service = pid })))
	ctx := t.Context()
	run := func(id int) etf.Tuple { return etf.Tuple{gen.Atom("run"), id} }
	eventServer := gen.ProcessID{Name: "cluster_events", Node: gen.Atom(n.Name())}
	return map[string]func(*node.Mailbox, int) error{
		"call":  func(p *node.Mailbox, id int) error { return p.Call(ctx, service, run(id), nil) },
		"cast":  func(p *node.Mailbox, id int) error { return p.Cast(ctx, service, run(id)) },
		"local": func(_ *node.Mailbox, id int) error { return n.Call(ctx, service, run(id), nil) },
		"rpc":   func(_ *node.Mailbox, id int) error { return elixir.Node.RPC(ctx, n.Name(), "jobs", "run", nil, id) },
		"stream": func(_ *node.Mailbox, id int) error {
			if r := elixir.Stream("jobs", etf.Tuple{gen.Atom("stream"), id}).String(); r != "returned: [1, 2]" {
				return fmt.Errorf("the stream %s", r)
			}
			return nil
		},
		"subscribe": func(p *node.Mailbox, _ int) error { return p.Call(ctx, eventServer, gen.Atom("subscribe"), nil) },
		"ping":      func(*node.Mailbox, int) error { _, err := elixir.Node.Ping(ctx, n.Name()); return err },
		"link":      func(p *node.Mailbox, _ int) error { return p.Link(ctx, service) },
		"monitor": func(p *node.Mailbox, id int) error {
			_, err := p.Monitor(ctx, []any{service, eventServer, gen.ProcessID{Name: "rex", Node: eventServer.Node}}[id%3])
			return err
		},
	}
}

func TestShutdownFinishesAcceptedWorkAndWaitsForNothingElse(t *testing.T) {
	for seed := range uint64(25) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { shutDownUnderLoad(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func shutDownUnderLoad(t *testing.T, random *rand.Rand) {
	synctest.Test(t, func(t *testing.T) {
		upTo := func(r *rand.Rand, ms int) time.Duration { return time.Duration(r.IntN(ms+1)) * time.Millisecond }
		var log strings.Builder
		n, elixir := nodetest.Pair(t, warningsTo(&log), func(c *node.Config) { c.DrainTime = time.Minute })
		delay := upTo(random, 10)
		elixir.Delay(delay)
		var js jobs
		workers := 2 + 6*random.IntN(2)
		clients := js.serve(t, n, elixir, workers)
		var running sync.WaitGroup
		for _, kind := range []string{"call", "cast", "local", "rpc", "stream", "subscribe", "ping", "link", "monitor"} {
			for range random.IntN(3) {
				r := rand.New(rand.NewPCG(random.Uint64(), 0))
				running.Go(func() { // exits when n has stopped
					for n.Runtime().IsAlive() {
						p, err := elixir.Node.Mailbox("")
						assert.NoError(t, err)
						j := &job{kind: kind, duration: time.Millisecond + upTo(r, 60), sent: time.Now()}
						if kind != "cast" && workers > 2 && r.IntN(4) == 0 {
							j.duration *= 30 // outlasts the fixed waits of a shutdown
						}
						j.err = clients[kind](p, js.add(j))
						j.returned = time.Now()
						time.Sleep(time.Millisecond + upTo(r, 50))
						time.AfterFunc(time.Millisecond+upTo(r, 300), p.Close) // its monitors and links overlap with later ones
					}
				})
			}
		}

		time.Sleep(upTo(random, []int{0, 20, 800}[random.IntN(3)]))
		began := time.Now()
		require.NoError(t, n.Drain(t.Context()))
		pause := upTo(random, 700*random.IntN(2)) // a program calls Options.Stop here
		time.Sleep(pause)
		leaving := time.Now()
		require.NoError(t, n.Shutdown(t.Context()))
		stopped := time.Now()
		running.Wait()

		// lastFinish returns when the jobs that arrived before a time had finished.
		lastFinish := func(before time.Time) time.Time {
			last := began
			for _, j := range js.all {
				if finished := j.finished.Load(); finished != nil && j.sent.Add(delay).Before(before) && finished.After(last) {
					last = *finished
				}
			}
			return last
		}
		earlierDone := lastFinish(began)
		for _, j := range js.all {
			what := fmt.Sprintf("%s, sent %v after the drain began", j.kind, j.sent.Sub(began))
			finished, arrived := j.finished.Load() != nil, j.sent.Add(delay)
			switch j.kind {
			case "call", "rpc", "stream":
				require.Equal(t, j.started.Load(), j.err == nil, "%s: it must succeed or not run: %v", what, j.err)
				require.True(t, finished || !arrived.Before(began), "%s: it was lost", what)
			case "cast", "local":
				require.True(t, finished || !arrived.Before(earlierDone), "%s: it was lost", what)
			case "subscribe", "ping":
				require.True(t, j.err == nil || !arrived.Before(leaving), "%s: %v", what, j.err)
			}
		}
		const slack = 150 * time.Millisecond // for requests that follow their monitors, and for streams to close
		lastWork := lastFinish(lastFinish(began.Add(delay + time.Millisecond)).Add(slack))
		require.Less(t, stopped.Sub(lastWork)-pause, time.Second)
		require.NotContains(t, log.String(), "interrupted")
	})
}

func TestDrainWaitsForWorkThatACallHasPassedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		var audited atomic.Bool
		require.NoError(t, node.ServeMethods(n, "shop", node.Methods{
			"audit": func() { time.Sleep(time.Second); audited.Store(true) },
			"order": func(ctx context.Context) error {
				time.Sleep(time.Second)
				return n.Send(ctx, gen.Atom("shop"), etf.Tuple{gen.Atom("$gen_cast"), gen.Atom("audit")})
			},
		}))
		order := elixir.Async("shop", `:order`)
		synctest.Wait()
		require.NoError(t, n.Drain(t.Context()))
		require.True(t, audited.Load())
		order.Await().Returns(`:ok`)
	})
}

func TestDrainDoesNotWaitForLaterLocalStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _, _ := servePrices(t)
		require.NoError(t, n.Drain(t.Context()))
		require.NoError(t, n.Call(t.Context(), gen.Atom("prices"), gen.Atom("wait"), etf.OK(new(gen.PID))))
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, n.Drain(ctx))
		require.Less(t, time.Since(began), time.Second)
	})
}

// A caller can't tell whether a call has run if the connection closes instead.
func TestShutdownRefusesCallsThatAreInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir, _ := servePrices(t)
		elixir.Delay(10 * time.Millisecond)
		watcher := elixir.Monitor("prices")
		go n.Shutdown(t.Context()) // the test's cleanup waits for it
		watcher.Await()
		elixir.Call("prices", `:short`).Exits(`:noproc`)
		<-n.Done()
	})
}

func TestInterruptedDrainNamesWhatItWaitedFor(t *testing.T) {
	for want, begin := range map[string]func(*nodetest.Peer){
		`calls="slow: 2"`:     func(p *nodetest.Peer) { p.Async("slow", `:wait`); p.Async("slow", `:wait`) },
		`calls="slow: 1"`:     func(p *nodetest.Peer) { p.Cast("slow", `:wait`) },
		`calls="box: 1"`:      func(p *nodetest.Peer) { p.Async("box", `:wait`) },
		`calls="m:wait/0: 1"`: func(p *nodetest.Peer) { go p.RPC("m", "wait") }, // exits when the node stops
		`calls="quick: 1"`:    func(p *nodetest.Peer) { p.Monitor("quick") },    // its request may be on its way
		"":                    func(p *nodetest.Peer) { p.Call("quick", `:now`) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			n, elixir := nodetest.Pair(t, warningsTo(&log))
			wait := func(ctx context.Context) { <-ctx.Done() }
			require.NoError(t, node.ServeMethods(n, "slow", node.Methods{"wait": wait}))
			require.NoError(t, node.ServeMethods(n, "quick", node.Methods{"now": func() {}}))
			require.NoError(t, n.Export("m", "wait", wait))
			_, err := n.Mailbox("box")
			require.NoError(t, err)
			begin(elixir)
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), 80*time.Millisecond)
			defer cancel()
			require.NoError(t, n.Shutdown(ctx))
			require.Contains(t, log.String(), want)
			require.Equal(t, want == "", log.Len() == 0, log.String())
		})
	}
}

// saver is an actor whose Terminate method calls save.
type saver struct {
	act.Actor
	save func(*saver)
}

func (s *saver) Terminate(error) { s.save(s) }

// startSaver avoids Ergo's Spawn, whose timers must not be used in testing/synctest bubbles.
func startSaver(t *testing.T, n *node.Node, save func(*saver)) {
	require.NoError(t, n.Runtime().(*ergo.Runtime).KeepServer("saver", func() gen.ProcessBehavior { return &saver{save: save} }))
}

func TestTerminateCanUseConnectionsDuringShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		box, err := elixir.Node.Mailbox("")
		require.NoError(t, err)
		startSaver(t, n, func(s *saver) {
			s.Node().Stop() // must not wait for this method
			time.Sleep(3 * time.Second)
			_, err := n.Ping(t.Context(), elixir.Name())
			assert.NoError(t, err)
			assert.NoError(t, s.Send(box.PID(), gen.Atom("saved")))
		})
		monitor := elixir.Monitor("saver")
		began := time.Now()
		require.NoError(t, n.Shutdown(t.Context()))
		require.WithinRange(t, time.Now(), began.Add(3*time.Second), began.Add(4*time.Second))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		m, err := box.Receive(ctx)
		require.NoError(t, err)
		require.Equal(t, gen.Atom("saved"), m.Body)
		require.NotContains(t, monitor.Await().String(), "noconnection")
	})
}

func TestHangingTerminateOnlyCausesWarning(t *testing.T) {
	for name, test := range map[string]struct{ deadline, cancel, want time.Duration }{
		"deadline":    {deadline: 40 * time.Second, cancel: time.Hour, want: 30 * time.Second},
		"no deadline": {cancel: time.Hour, want: 10 * time.Second},
		"canceled":    {cancel: 3 * time.Second, want: 3 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			n, _ := nodetest.Pair(t, warningsTo(&log))
			startSaver(t, n, func(*saver) { <-t.Context().Done() })
			ctx, cancel := context.WithCancel(t.Context())
			defer time.AfterFunc(test.cancel, cancel).Stop()
			if test.deadline != 0 {
				limited, cancel := context.WithTimeout(ctx, test.deadline)
				defer cancel()
				ctx = limited
			}
			began := time.Now()
			require.NoError(t, n.Shutdown(ctx), name)
			require.WithinDuration(t, began.Add(test.want), time.Now(), 100*time.Millisecond, name)
			require.Regexp(t, `^\S+ level=WARN msg="shutdown timed out waiting for Terminate" actor=node_test.saver at=.*shutdown_test.go.*\n$`, log.String())
		})
	}
}

func TestShutdownDeliversCastToNodeThatIsBeingDialed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		script, shop := nodetest.Start(t), nodetest.Start(t)
		audit, err := shop.Mailbox("audit")
		require.NoError(t, err)
		require.NoError(t, script.Cast(t.Context(), gen.ProcessID{Name: "audit", Node: gen.Atom(shop.Name())}, gen.Atom("done")))
		require.NoError(t, script.Shutdown(t.Context()))
		m, err := audit.Receive(t.Context())
		require.NoError(t, err)
		require.Equal(t, gen.Atom("done"), m.Body)
	})
}

func TestShutdownWaitsOnlyForDialsWithMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		frozen := nodetest.NewPeer(t, nodetest.Start(t))
		frozen.Suspend()
		server := gen.ProcessID{Name: "audit", Node: gen.Atom(frozen.Name())}
		shutdownTime := func(n *node.Node, limit time.Duration) time.Duration {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			begin := time.Now()
			require.NoError(t, n.Shutdown(ctx))
			return time.Since(begin).Truncate(100 * time.Millisecond)
		}

		watcher := nodetest.Start(t)
		box, err := watcher.Mailbox("")
		require.NoError(t, err)
		_, err = box.Monitor(t.Context(), server)
		require.NoError(t, err)
		require.Zero(t, shutdownTime(watcher, time.Minute))

		for limit, want := range map[time.Duration]time.Duration{time.Minute: 3 * time.Second, 2 * time.Second: time.Second} {
			sender := nodetest.Start(t)
			require.NoError(t, sender.Cast(t.Context(), server, 1))
			require.Equal(t, want, shutdownTime(sender, limit))
		}
	})
}

func TestDialTakesNoTimeFromTerminate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		frozen := nodetest.NewPeer(t, nodetest.Start(t))
		frozen.Suspend()
		server := gen.ProcessID{Name: "audit", Node: gen.Atom(frozen.Name())}
		n := nodetest.Start(t)
		var saved atomic.Bool
		startSaver(t, n, func(*saver) {
			time.Sleep(3 * time.Second)
			saved.Store(true)
		})
		require.NoError(t, n.Cast(t.Context(), server, 1))
		// The shutdown waits for this function, so its call must not wait for the dial.
		require.NoError(t, n.Export("app", "ask", func() error { return n.Call(context.Background(), server, 1, nil) }))
		go n.RPC(t.Context(), n.Name(), "app", "ask", nil) // exits during the shutdown
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		require.NoError(t, n.Shutdown(ctx))
		require.True(t, saved.Load())
	})
}

func TestStoppingTheRuntimeFromUserCodeDoesNotStall(t *testing.T) {
	const service = gen.Atom("app")
	nothing := func(context.Context, int) (int, error) { return 0, nil }
	for name, stop := range map[string]func(*testing.T) *node.Node{
		"Serve": func(t *testing.T) *node.Node {
			n := nodetest.Start(t)
			require.NoError(t, node.Serve(n, "app", func(context.Context, int) (int, error) { n.Runtime().Stop(); return 0, nil }))
			require.NoError(t, n.Call(t.Context(), service, 1, etf.OK(nil)))
			return n
		},
		"OnMessage": func(t *testing.T) *node.Node {
			n := nodetest.Start(t)
			require.NoError(t, node.Serve(n, "app", nothing, node.OnMessage(func(context.Context, int) { n.Runtime().Stop() })))
			require.NoError(t, n.Cast(t.Context(), service, 1))
			return n
		},
		"middleware": func(t *testing.T) *node.Node {
			var n *node.Node
			stop := func(ctx context.Context, _ *node.CallInfo, next func(context.Context) error) error {
				n.Runtime().Stop()
				return next(ctx)
			}
			n, peer := nodetest.Pair(t, func(c *node.Config) { c.Middleware = []node.Middleware{stop} })
			require.NoError(t, n.Export("app", "one", func() int { return 1 }))
			peer.RPC("app", "one").Returns(1)
			return n
		},
		"function that a middleware runs in a goroutine": func(t *testing.T) *node.Node {
			detach := func(ctx context.Context, _ *node.CallInfo, next func(context.Context) error) error {
				result := make(chan error)
				go func() { result <- next(ctx) }() // exits when the function returns
				return <-result
			}
			n, peer := nodetest.Pair(t, func(c *node.Config) { c.Middleware = []node.Middleware{detach} })
			require.NoError(t, n.Export("app", "quit", func() { n.Runtime().Stop() }))
			peer.RPC("app", "quit")
			return n
		},
		"OnDrain": func(t *testing.T) *node.Node {
			n := nodetest.Start(t)
			n.OnDrain(n.Runtime().Stop)
			require.NoError(t, n.Shutdown(t.Context()))
			return n
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begin := time.Now()
				<-stop(t).Done()
				require.Less(t, time.Since(begin), time.Second)
			})
		})
	}
}
