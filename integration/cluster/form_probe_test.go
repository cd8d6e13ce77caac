package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/node"
	"gonode/strategy/form"
)

// While one member hangs, the probe of a healthy member closes before the application can use it.
func TestHungMemberKeepsNoOtherProbeOpen(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		options := func(o *beam.Options) {
			o.Args = append(o.Args, "-connect_all", "false", "-kernel", "net_setuptime", "120")
		}
		a, hung, healthy := c.Beam("a", options), c.Beam("hung", options), c.Beam("healthy", options)
		g := c.GoNode("go", func(cfg *node.Config) { cfg.Hidden = true })
		healthy.Eval(t, `Test = self(),
			register(observer, spawn(fun() ->
				Test ! {observing, net_kernel:monitor_nodes(true, [{node_type, hidden}])},
				receive {nodedown, 'a@127.0.0.1', _} -> ok end
			end)),
			receive {observing, ok} -> ok end`)
		require.NoError(t, hung.Stop())

		probe := form.Request{Kind: form.Probe, From: a.Name(), To: named("hung", "healthy"), Patient: true}
		answers := make(chan any, 1)
		go func() { // exits when the probe has finished
			answer, err := form.Asker{RPC: g.RPC, Self: g.Name()}.Ask(t.Context(), probe)
			assert.NoError(t, err)
			answers <- answer.Reached
		}()
		harness.EvalWithin(t, healthy, "undefined", "whereis(observer)")

		require.NoError(t, hung.Cont())
		require.Equal(t, probe.To, harness.Receive(t, answers))
		harness.EvalWithin(t, a, "['go@127.0.0.1']", "nodes(connected)")
	})
}

// A process that is always in a call must not keep the probe open until it times out.
func TestProbeSucceedsDespiteSteadyCaller(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, _ := c.Beam("a"), c.Beam("b")
		g := c.GoNode("go", func(cfg *node.Config) { cfg.Hidden = true })
		a.Eval(t, `true = net_kernel:hidden_connect_node('b@127.0.0.1'),
			spawn(fun Call() -> rpc:call('b@127.0.0.1', timer, sleep, [170]), Call() end)`)
		probe := form.Request{Kind: form.Probe, From: a.Name(), To: named("b")}
		answer, err := form.Asker{RPC: g.RPC, Self: g.Name()}.Ask(t.Context(), probe)
		require.NoError(t, err)
		require.Equal(t, probe.To, answer.Reached)
	})
}

// A probe closes its connection whatever the application is doing. Here, one process is in a call that never returns, and
// monitors the clock, which isn't a process.
func TestProbeClosesConnectionThatIsInUse(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, _ := c.Beam("a"), c.Beam("b")
		harness.Eval(t, a, "[]", `B = 'b@127.0.0.1',
			%s
			true = net_kernel:hidden_connect_node(B),
			Silent = spawn(B, timer, sleep, [infinity]),
			Caller = spawn(fun() -> monitor(time_offset, clock_service), catch gen_server:call(Silent, work, infinity) end),
			gonode_test:wait(fun() -> process_info(Caller, current_function) =:= {current_function, {gen, do_call, 4}} end),
			Leave(B),
			gonode_test:wait(fun() -> nodes(hidden) =:= [] end), %% the socket closes just after its owner has exited
			nodes(connected)`, harness.ReadFile(t, "internal/otp/evaluate/await.erl")+harness.ReadFile(t, "strategy/form/visit.erl"))
	})
}
