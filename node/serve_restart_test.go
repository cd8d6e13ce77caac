package node_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/node"
	"gonode/node/nodetest"
)

// A single-worker service needs no locks, even if it is killed while its function is running. Calls and casts that
// arrive after the restart wait for that function.
func TestSingleWorkerStaysExclusiveAcrossRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		pids := make(chan gen.PID, 10)
		started := make(chan string, 10)
		proceed := make(chan struct{})
		defer close(proceed)
		run := func(_ context.Context, what string) {
			started <- what
			<-proceed // simulates a function that doesn't notice at once that its context is canceled
		}
		require.NoError(t,
			node.Serve(n, "state", func(ctx context.Context, what string) (string, error) { run(ctx, what); return what, nil },
				node.Workers(1), node.OnMessage(run), node.OnStart(func(pid gen.PID) { pids <- pid })))

		elixir.Async("state", `"call"`)
		require.Equal(t, "call", <-started)
		for _, next := range []string{"cast", "call"} {
			require.NoError(t, n.Exit(gen.PID{}, <-pids, gen.Atom("kill")))
			synctest.Wait()
			if next == "cast" {
				elixir.Cast("state", `"cast"`)
			} else {
				elixir.Async("state", `"call"`)
			}
			synctest.Wait()
			require.Empty(t, started, "a %s doesn't wait", next)
			proceed <- struct{}{}
			require.Equal(t, next, <-started)
		}
	})
}

func TestServiceRestartsIfKilledBeforeServeReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		pids := make(chan gen.PID, 2)
		require.NoError(t,
			node.Serve(n, "brief", func(_ context.Context, v any) (any, error) { return v, nil }, node.OnStart(func(pid gen.PID) {
				if pids <- pid; len(pids) == 1 {
					require.NoError(t, n.Runtime().Kill(pid))
					require.Eventually(t, func() bool { _, err := n.Runtime().ProcessPID("brief"); return err != nil }, time.Minute, time.Millisecond)
				}
			})))
		require.Eventually(t, func() bool { return len(pids) == 2 }, time.Minute, time.Millisecond)
		elixir.Call("brief", "1").Returns("{:ok, 1}")
	})
}

// After a restart, OnStart may block or panic. That must not keep any service from being restarted again.
func TestFaultyOnStartDoesNotBlockRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, elixir := nodetest.Pair(t)
		starts, proceed := 0, make(chan struct{})
		echo := func(_ context.Context, v any) (any, error) { return v, nil }
		require.NoError(t, node.Serve(n, "group", echo, node.OnStart(func(gen.PID) {
			switch starts++; starts {
			case 2:
				<-proceed
			case 3:
				panic("no such group")
			}
		})))
		require.NoError(t, node.Serve(n, "other", echo))
		restart := func(name string) {
			pid, err := n.Whereis(t.Context(), n.Name(), name)
			require.NoError(t, err)
			require.NoError(t, n.Exit(gen.PID{}, pid, gen.Atom("kill")))
			synctest.Wait()
			elixir.Call(name, "1").Returns("{:ok, 1}")
		}
		for range 3 {
			restart("group")
			restart("other")
		}
		require.Equal(t, 2, starts)
		close(proceed)
		synctest.Wait()
		require.Equal(t, 4, starts)
	})
}
