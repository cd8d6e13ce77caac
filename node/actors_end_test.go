package node

import (
	"testing"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

// TestEndsOfActors reports the ends of actors without a monitor of Ergo for each, which would make every end slower.
func TestEndsOfActors(t *testing.T) {
	const count = 100
	a, b := twoNodes(t)
	watcher := mailbox(t, a, "")
	monitors := func() int64 {
		pids, err := b.Runtime().ProcessList()
		require.NoError(t, err)
		var total int64
		for _, pid := range pids {
			p, err := b.Runtime().ProcessInfo(pid)
			require.NoError(t, err)
			total += int64(len(p.MonitorsPID))
		}
		return total
	}
	pids := make([]gen.PID, count)
	for i := range pids {
		var err error
		pids[i], err = b.Runtime().Spawn(func() gen.ProcessBehavior { return &struct{ act.Actor }{} }, gen.ProcessOptions{})
		require.NoError(t, err)
		_, err = watcher.Monitor(within(t), pids[i])
		require.NoError(t, err)
	}
	settle(t, a, b)
	require.Zero(t, monitors())

	for _, pid := range pids {
		require.NoError(t, b.Runtime().SendExit(pid, gen.TerminateReasonShutdown))
	}
	for range count {
		m, err := watcher.Receive(within(t))
		require.NoError(t, err)
		require.ErrorIs(t, m.Body.(Down).Reason, gen.TerminateReasonShutdown)
	}
}
