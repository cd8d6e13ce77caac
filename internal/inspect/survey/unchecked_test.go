package survey

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/inspect/health"
	"gonode/node"
)

// A skipped query is listed as not checked, but is no problem.
func TestSilentSupervisorSkipsRestartsUntilItReplies(t *testing.T) {
	var n member
	silent := scanResult{Unchecked: []struct{ Name, Why string }{{"Elixir.Shop.Supervisor", "is busy"}}}
	n.finish(scanJob(), &jobState{}, silent.store, nil)
	want := health.Outcome{State: health.Skipped, Reason: "the supervisor Shop.Supervisor is busy"}
	require.Equal(t, want, n.Outcomes[health.QuerySupervisors])

	n.finish(scanJob(), &jobState{}, new(scanResult).store, nil)
	require.Zero(t, n.Outcomes[health.QuerySupervisors])
}

func TestKilledQueryIsOverBudget(t *testing.T) {
	killed := gen.Atom("killed")
	require.Equal(t, errOverBudget, explainKill(&node.ExitReason{Term: killed}))
	require.Equal(t, errOverBudget, explainKill(&node.Exception{Class: "exit", Reason: etf.Tuple{gen.Atom("signal"), killed}}))
	require.Equal(t, errSilent, explainKill(errSilent))
	require.NoError(t, explainKill(nil))
}
