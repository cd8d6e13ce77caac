package cluster

import (
	"strings"
	"testing"

	"gonode/integration/harness"
	"gonode/integration/needs"
)

// watch.erl must exit when its timeout expires, even if other hidden nodes such as health checks keep connecting. It must
// also exit as soon as the Go node disconnects. Otherwise, its processes would accumulate on the Erlang node.
func TestFormWatcherExitsOnTimeoutOrDisconnect(t *testing.T) {
	needs.Long(t)
	program := harness.ReadFile(t, "internal/otp/evaluate/kernel.erl") + harness.ReadFile(t, "strategy/form/watch.erl")
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		c.Beam("b")
		c.Beam("c")
		for _, end := range []struct{ limit, gone string }{
			{"1000", "ok"},
			{"60000", "gonode_test:wait(fun() -> process_info(Pid, status) =:= {status, waiting} end), " +
				"erlang:disconnect_node('b@127.0.0.1')"},
		} {
			harness.Eval(t, a, "normal", `
				true = net_kernel:hidden_connect_node('b@127.0.0.1'),
				Checks = spawn(fun Check() ->
					true = net_kernel:hidden_connect_node('c@127.0.0.1'),
					true = erlang:disconnect_node('c@127.0.0.1'),
					timer:sleep(100),
					Check()
				end),
				{Pid, Monitor} = spawn_monitor(fun() ->
					Self = 'b@127.0.0.1',
					Limit = %s,
					Version = erlang:phash2(lists:sort(nodes()), 1 bsl 32) + 1,
					%s
				end),
				%s,
				Reason = gonode_test:down(Monitor),
				exit(Checks, kill),
				Reason`, end.limit, strings.TrimSuffix(strings.TrimSpace(program), "."), end.gone)
		}
	})
}
