package node

import (
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
)

// Local code can still kill an event server, which is then restarted.
func TestOtherNodesCannotKillSystemProcesses(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	for _, name := range []gen.Atom{"net_kernel", "rex", "cluster_events", "Elixir.Cluster.Events"} {
		t.Run(string(name), func(t *testing.T) {
			pid, err := a.Whereis(testContext(t), b.Name(), string(name))
			require.NoError(t, err)
			linked := mailbox(t, a, "")
			require.NoError(t, linked.Link(testContext(t), pid))
			linked.CloseWith(&ExitReason{Term: gen.Atom("boom")})
			for _, reason := range []gen.Atom{"normal", "shutdown", "kill"} {
				require.NoError(t, a.Exit(a.ergo.PID(), pid, reason))
			}
			roundTrip(t, a, b)
			same, err := a.Whereis(testContext(t), b.Name(), string(name))
			require.NoError(t, err)
			require.Equal(t, pid, same)
			require.NoError(t, b.Health())

			own, err := b.Runtime().ProcessPID(name)
			if err != nil {
				return // this name belongs to the node itself, not to a process
			}
			require.NoError(t, b.Runtime().Kill(own))
			require.Eventually(t, func() bool {
				next, err := b.Runtime().ProcessPID(name)
				return err == nil && next != own && b.processes.IsServer(next) && b.Health() == nil
			}, patience, time.Millisecond)
		})
	}
	_, err := a.Ping(testContext(t), b.Name())
	require.NoError(t, err)
	subscriber := mailbox(t, a, "")
	require.NoError(t, subscriber.Send(testContext(t), gen.ProcessID{Name: "cluster_events", Node: gen.Atom(b.Name())},
		etf.Tuple{gen.Atom("subscribe"), subscriber.PID(), etf.List{gen.Atom("replay")}}))
	m := nextMessage(t, subscriber)
	require.Equal(t, etf.Tuple{gen.Atom("nodeup"), gen.Atom(a.Name())}, m.Body)

	require.NoError(t, b.Shutdown(testContext(t)))
	require.Error(t, b.Health())
}
