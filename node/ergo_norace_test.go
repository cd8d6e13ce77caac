//go:build !race

// This file is excluded from race builds, because the tests deliberately trigger data races in Ergo.

package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
)

type idle struct{ act.Actor }

func TestSignalsToStartingProcessDoNotCrashNode(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	to := gen.ProcessID{Name: "x", Node: n.name}
	started := make(chan struct{})
	go func() {
		defer close(started)
		for range 10_000 {
			pid, err := n.Runtime().SpawnRegister(to.Name, func() gen.ProcessBehavior { return &idle{} }, gen.ProcessOptions{})
			if err != nil {
				t.Error(err)
				return
			}
			_, _ = n.Runtime().UnregisterName(to.Name)
			_ = n.Runtime().Kill(pid)
		}
	}()
	for {
		_ = n.ergo.RouteSendProcessID(gen.PID{}, to, gen.MessageOptions{}, 1)
		_ = n.ergo.RouteCallProcessID(gen.PID{}, to, gen.MessageOptions{}, 1)
		select {
		case <-started:
			return
		default:
		}
	}
}

// Ergo has a data race between spawning a process and sending it an exit signal.
func TestShutdownStopsActorsThatAreSpawnedMeanwhile(t *testing.T) {
	n := start(t, "a@127.0.0.1", freeport.Get())
	busy := make(chan struct{})
	var spawned, ended atomic.Int64
	try := func() error {
		_, err := n.Runtime().Spawn(hooked(nil, func() { ended.Add(1) }), gen.ProcessOptions{})
		if err == nil {
			spawned.Add(1)
		}
		return err
	}
	box := mailbox(t, n, "")
	run(t, n, func(*taskActor) error {
		close(busy)
		_, _ = box.Receive(testContext(t)) // returns when the shutdown closes the mailbox
		return try()
	})
	refused := make(chan error, 1)
	spawn(t, n, hooked(nil, func() {
		var err error
		assert.Eventually(t, func() bool { err = try(); return err != nil }, patience, time.Millisecond)
		refused <- err
	}))
	receive(t, busy)
	require.NoError(t, shutdown(n))
	require.ErrorIs(t, receive(t, refused), gen.ErrNodeTerminated)
	require.Positive(t, spawned.Load())
	require.Equal(t, spawned.Load(), ended.Load())
}

// Ergo scans all of its monitors whenever a process exits, so the monitor count must not grow with the number of services.
func TestServicesAddNoErgoMonitors(t *testing.T) {
	t.Parallel()
	a := start(t, "a@127.0.0.1", freeport.Get())
	monitors := func() (n int) {
		pids, err := a.Runtime().ProcessList()
		require.NoError(t, err)
		for _, pid := range pids {
			if info, err := a.Runtime().ProcessInfo(pid); err == nil {
				n += len(info.MonitorsPID) + len(info.MonitorsProcessID)
			}
		}
		return n
	}
	before := monitors()
	for i := range 20 {
		name := fmt.Sprint("service", i)
		require.NoError(t, Serve(a, name, func(_ context.Context, v any) (any, error) { return v, nil }))
		require.NoError(t, a.Call(testContext(t), gen.Atom(name), 1, nil))
	}
	pid, err := a.Runtime().ProcessPID("service0")
	require.NoError(t, err)
	require.NoError(t, a.Runtime().Kill(pid))
	require.Eventually(t, func() bool {
		again, err := a.Runtime().ProcessPID("service0")
		return err == nil && again != pid
	}, patience, time.Millisecond)
	require.Equal(t, before, monitors())
}

// Ergo's MetaInfo reads the state of a meta process without synchronization.
func TestMetaInfoNamesTheProgramsBehavior(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	var alias gen.Alias
	inActor(t, n, func(a *responder) (err error) {
		alias, err = a.SpawnMeta(newSocket(t), gen.MetaOptions{})
		return err
	})
	info, err := n.Runtime().MetaInfo(alias)
	require.NoError(t, err)
	require.Equal(t, "node.socket", info.Behavior)
}
