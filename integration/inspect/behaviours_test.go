package inspect

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
)

// The survey recognizes idle processes by the names of OTP's private functions, which any release may change.
func TestIdleAndHibernatingProcessesAreNotWaiting(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		const count = 8
		harness.Eval(t, c.Beam("shop"), "ok", "gonode_behaviours:start_idle(%d)", count)
		shop := examine(c, "shop").Nodes[0]
		require.NotEmpty(t, shop.Samples)
		for _, group := range shop.Samples[0].Groups {
			require.Less(t, group.Count, int64(count), group.Stack)
		}
	})
}

// The survey only needs the backtrace before OTP 26.2, but OTP 27 prints it in the same form as 26.0 and 26.1.
func TestSupervisorIsRecognizedByBacktrace(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		function := "LooksLikeSupervisor"
		if c.Release > "27" {
			function = "IsSupervisor" // no release that needs the backtrace prints it like these
		}
		program := harness.ReadFile(t, "internal/inspect/survey/readiness.erl") + function + "."
		harness.Eval(t, c.Beam("shop"), "[true,false]", `{ok, Tokens, _} = erl_scan:string(%q),
			{ok, Expressions} = erl_parse:parse_exprs(Tokens),
			{value, Recognize, _} = erl_eval:exprs(Expressions, []),
			{ok, Supervisor} = gonode_crashes:supervisor(#{}, []),
			[] = supervisor:which_children(Supervisor), %% this ends its hibernation
			{ok, Server} = gonode_inspected:server(sweeper),
			IsIdle = fun(Pid) -> process_info(Pid, status) =:= {status, waiting} end,
			gonode_test:wait(fun() -> IsIdle(Supervisor) andalso IsIdle(Server) end, 600000),
			[Recognize(Supervisor), Recognize(Server)]`, program)
	})
}
