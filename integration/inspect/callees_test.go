package inspect

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/internal/inspect/health"
	"gonode/internal/inspect/survey"
)

func TestSampleIdentifiesCalleesOnOtherNodes(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop, bank := c.Beam("shop"), c.Beam("bank")
		harness.Eval(t, bank, "true", "register(pay, spawn(timer, sleep, [infinity]))")
		harness.Eval(t, shop, "ok", `Pid = rpc:call('bank@127.0.0.1', erlang, whereis, [pay]),
			[spawn(gen_server, call, [To, x, infinity]) || To <- [Pid, {pay, node(Pid)}], _ <- lists:seq(1, 50)], ok`)

		s := survey.New(survey.Config{Node: c.GoNode("inspector", harness.Quietly), Seed: shop.Name(), NoTrace: true})
		s.Examine(t.Context())
		found, _, _ := s.Cluster()
		i := slices.IndexFunc(found.Nodes, func(n health.Node) bool { return n.Name == shop.Name() })
		require.NotEqual(t, -1, i)
		var callees []health.Mailbox
		for _, sample := range found.Nodes[i].Samples {
			for _, group := range sample.Groups {
				callees = append(callees, group.Calls...)
			}
		}
		require.Contains(t, callees, health.Mailbox{Name: "pay on bank@127.0.0.1", Node: bank.Name(), Registered: "pay"})
		require.Contains(t, callees, health.Mailbox{Name: "a process on bank@127.0.0.1", Node: bank.Name()})
	})
}
