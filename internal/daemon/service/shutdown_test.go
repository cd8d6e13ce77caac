package service

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/cli"
	"gonode/node"
	"gonode/node/nodetest"
)

// TestShutdownLimitsTimeForCallsStreamsAndStop checks how long calls, streams and Stop may run. If Stop returns quickly,
// the program must exit at most five seconds after the drain time has elapsed.
func TestShutdownLimitsTimeForCallsStreamsAndStop(t *testing.T) {
	const second, never = time.Second, time.Hour
	for _, c := range []struct {
		name                string
		drain, streamDrain  time.Duration
		call, stream        time.Duration // how long each takes unless it is interrupted
		callEnds, streamCut time.Duration // when each ends, measured from the signal; streamCut is 0 if the stream completes
		stopLimit           time.Duration // the deadline of Program.Stop
	}{
		{"quick", DrainTime, 0, second, second, second, 0, 25 * second},
		{"just in time", DrainTime, 0, 24900 * time.Millisecond, 24 * second, 25 * second, 0, 35 * second},
		{"too slow", DrainTime, 0, never, never, 26 * second, 25 * second, 36 * second},
		{"a longer time", 10 * time.Minute, 0, 9 * time.Minute, 8 * time.Minute, 9 * time.Minute, 0, 10 * time.Minute},
		{"a limit for streams", DrainTime, 2 * second, 20 * second, never, 20 * second, 2 * second, 30 * second},
		{"streams get no more than calls", 5 * second, time.Minute, second, never, second, 5 * second, 15 * second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, elixir := nodetest.Pair(t, func(cfg *node.Config) { cfg.DrainTime, cfg.StreamDrainTime = c.drain, c.streamDrain })
				var begin time.Time
				// run returns after d, or when it is interrupted.
				run := func(ctx context.Context, d time.Duration, ended chan<- time.Duration) {
					select {
					case <-time.After(d):
					case <-ctx.Done():
					}
					ended <- time.Since(begin).Round(second)
				}
				callEnded, streamEnded := make(chan time.Duration, 1), make(chan time.Duration, 1)
				require.NoError(t, node.ServeMethods(n, "jobs", node.Methods{
					"call": func(ctx context.Context) { run(ctx, c.call, callEnded) },
					"stream": func(ctx context.Context) iter.Seq[int] {
						return func(func(int) bool) { run(ctx, c.stream, streamEnded) }
					},
				}))
				begin = time.Now()
				go elixir.Call("jobs", `:call`, never)
				go elixir.Stream("jobs", `:stream`)
				synctest.Wait()

				var stopLimit time.Duration
				s := newShutdown(t.Context(), n, c.drain, 0)
				s.stop = func(ctx context.Context) error {
					deadline, _ := ctx.Deadline()
					stopLimit = deadline.Sub(begin).Round(second)
					return nil
				}
				require.NoError(t, s.run())
				require.Equal(t, c.callEnds, <-callEnded)
				if c.streamCut == 0 {
					require.Equal(t, c.stream, <-streamEnded)
				} else {
					require.Equal(t, c.streamCut, <-streamEnded)
				}
				require.Equal(t, c.stopLimit, stopLimit)
				require.LessOrEqual(t, time.Since(begin)+s.timeout(exitBudget)+cli.FlushTime, c.drain+5*second)
			})
		})
	}
}

// An endless stream uses up the whole drain time, but Program.Stop must still get its full timeout.
func TestSlowDrainDoesNotShortenStopTimeout(t *testing.T) {
	for _, c := range []struct {
		name            string
		stopTime, takes time.Duration
		abandoned       bool
		exitsAfter      time.Duration
	}{
		{"within the default", 0, 9900 * time.Millisecond, false, 35 * time.Second},
		{"within a longer stop_time", time.Minute, 50 * time.Second, false, 75 * time.Second},
		{"too slow", 0, time.Hour, true, 35 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, elixir := nodetest.Pair(t, func(cfg *node.Config) { cfg.DrainTime = DrainTime })
				require.NoError(t, node.ServeMethods(n, "feed", node.Methods{
					"ticks": func(ctx context.Context) iter.Seq[int] { return func(func(int) bool) { <-ctx.Done() } },
				}))
				go elixir.Stream("feed", `:ticks`)
				synctest.Wait()

				s := newShutdown(t.Context(), n, DrainTime, c.stopTime)
				s.stop = func(context.Context) error {
					select {
					case <-time.After(c.takes):
					case <-t.Context().Done():
					}
					return nil
				}
				begin := time.Now()
				if err := s.run(); c.abandoned {
					require.ErrorContains(t, err, "Options.Stop")
					require.NotContains(t, err.Error(), "leave the cluster", "the next step has its own budget")
				} else {
					require.NoError(t, err)
				}
				require.InDelta(t, c.exitsAfter.Seconds(), time.Since(begin).Seconds(), 1.5)
			})
		})
	}
}

func TestStartContextIsCanceledBetweenDrainAndLeaving(t *testing.T) {
	for name, shutDown := range map[string]func(*shutdown) error{
		"without Stop": (*shutdown).run,
		"with Stop": func(s *shutdown) error {
			s.stop = func(context.Context) error { <-s.serving.Done(); return nil }
			return s.run()
		},
		"Stop shuts the node down": func(s *shutdown) error {
			s.stop = s.node.Shutdown
			return s.run()
		},
		"the program shuts the node down": func(s *shutdown) error { return Leave(s.node, time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, elixir := nodetest.Pair(t)
				s := newShutdown(t.Context(), n, DrainTime, 0)
				defer s.cancelServing()
				require.NoError(t, node.ServeMethods(n, "jobs", node.Methods{
					"run": func() error { time.Sleep(time.Second); return s.serving.Err() },
				}))
				// The shutdown waits for an exported function, as it does for an actor's Terminate.
				require.NoError(t, n.Export("poller", "run", func() { <-s.serving.Done() }))
				go n.RPC(t.Context(), n.Name(), "poller", "run", nil) // exits when the node stops
				call := elixir.Async("jobs", `:run`)
				synctest.Wait()

				begin := time.Now()
				require.NoError(t, shutDown(s))
				require.Less(t, time.Since(begin), 2*time.Second)
				call.Await().Returns(`:ok`)
			})
		})
	}
}
