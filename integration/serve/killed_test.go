package serve

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/node"
)

// The BEAM removes the monitors of a killed process before it sends the rest of that process's request.
func TestCallIsCanceledIfItsCallerIsKilledWhileSending(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release < "24" {
			return // the release never sends the rest
		}
		b, g := c.Beam("a"), c.GoNode("go")
		block := func(ctx context.Context, _ []byte) (bool, error) {
			<-ctx.Done()
			return false, ctx.Err()
		}
		require.NoError(t, node.Serve(g, "block", block))
		require.NoError(t, g.Export("m", "block", block))
		harness.Connect(t, g, b)
		harness.Eval(t, b, "{module,erpc}", "code:ensure_loaded(erpc)") // or a caller would wait for that
		canceled := func() (calls uint64) {
			stats := g.Stats()
			return stats.Services["block"].Results["canceled"] + stats.Functions["m:block/1"].Results["canceled"]
		}
		for i, call := range []string{
			`gen_server:call({block, Go}, Large, infinity)`,
			`spawn_request(Go, gonode, call, [Large], [monitor, {gonode_call, block}]), receive never -> ok end`,
			`erpc:call(Go, m, block, [Large])`,
		} {
			harness.Eval(t, b, "true", `
				Go = '%s',
				Large = binary:copy(<<"x">>, 32000000),
				Caller = spawn(fun() -> %s end),
				AwaitSending = fun Again() ->
					case process_info(Caller, status) of
						{status, Status} when Status =:= suspended; Status =:= waiting -> ok;
						_ -> erlang:yield(), Again()
					end
				end,
				AwaitSending(),
				exit(Caller, kill)`, g.Name(), call)
			harness.Eventually(t, call+" is canceled", func() bool { return canceled() == uint64(i+1) })
		}
	})
}
