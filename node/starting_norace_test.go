//go:build !race

// This file is excluded from race builds, because the test deliberately triggers a data race in Ergo.

package node

import (
	"testing"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"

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
