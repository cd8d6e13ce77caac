package node

import (
	"testing"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

func TestRemoteMonitorsReportActorExitReasons(t *testing.T) {
	t.Parallel()
	const count = 100
	a, b := twoNodes(t)
	watcher := mailbox(t, a, "")
	pids := make([]gen.PID, count)
	for i := range pids {
		var err error
		pids[i], err = b.Runtime().Spawn(func() gen.ProcessBehavior { return &struct{ act.Actor }{} }, gen.ProcessOptions{})
		require.NoError(t, err)
		_, err = watcher.Monitor(testContext(t), pids[i])
		require.NoError(t, err)
	}
	roundTrip(t, a, b)

	for _, pid := range pids {
		require.NoError(t, b.Runtime().SendExit(pid, gen.TerminateReasonShutdown))
	}
	for range count {
		m := nextMessage(t, watcher)
		require.ErrorIs(t, m.Body.(Down).Reason, gen.TerminateReasonShutdown)
	}
}
