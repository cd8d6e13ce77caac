package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node/internal/process"
)

func TestErlangExitReasonsMatchOurErrors(t *testing.T) {
	for reason, want := range map[etf.Atom]error{
		"noproc":       ErrNoProcess,
		"noconnection": ErrNoConnection,
		"normal":       ExitNormal,
		"shutdown":     ExitShutdown,
		"killed":       ExitKilled,
	} {
		require.ErrorIs(t, process.ReasonError(reason), want)
		require.Equal(t, reason, process.ReasonTerm(want))
	}
}
