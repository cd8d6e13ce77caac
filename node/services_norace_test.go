//go:build !race

// This file is excluded from race builds, because Ergo's ProcessInfo races with running processes.

package node

import (
	"context"
	"fmt"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
)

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
