package protocol

import (
	"context"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/harness"
)

// The process of a spawned function has a large ID from the start.
func TestStoredPIDComesBackUnchanged(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("b")
		g := c.GoNode("go", harness.Quietly)
		require.NoError(t, g.Export("pids", "wait", func(ctx context.Context) { <-ctx.Done() }))
		require.NoError(t, g.Export("pids", "marshal", func(pid gen.PID) ([]byte, error) { return etf.Marshal(pid) }))
		require.NoError(t, g.Export("pids", "unmarshal", func(data []byte) (pid gen.PID, err error) {
			err = etf.Unmarshal(data, &pid)
			return pid, err
		}))
		require.NoError(t, g.Export("pids", "equal", func(a, b gen.PID) bool { return a == b }))
		harness.Connect(t, g, b)
		harness.Eval(t, b, "[true,true,true]", `Go = '%s', Pid = spawn(Go, pids, wait, []),
			Routes = [erpc:call(Go, pids, unmarshal, [term_to_binary(Pid)]),
			          binary_to_term(erpc:call(Go, pids, marshal, [Pid])),
			          list_to_pid(pid_to_list(Pid))],
			Results = [Back =:= Pid andalso erpc:call(Go, pids, equal, [Back, Pid]) || Back <- Routes],
			exit(Pid, kill),
			Results`, g.Name())
	})
}
