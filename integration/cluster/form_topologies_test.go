package cluster

import (
	"context"
	"strings"
	"testing"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/node"
	"gonode/strategy"
)

// A node of a topology that is only watched has called a member. A new node joins anyway, and a node that Erlang keeps out
// of the mesh is named.
func TestFormContinuesAfterCallFromAnotherTopology(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		old, jobs, added := c.Beam("old"), c.Beam("jobs"), c.Beam("added")
		loner := c.Beam("loner", func(o *beam.Options) { o.Args = []string{"-connect_all", "false"} })
		harness.EvalWithin(t, jobs, "pong", "net_adm:ping('%s')", old.Name())
		recordDowns(t, old)
		watched := strategy.Func(func(ctx context.Context, out chan<- strategy.Set) error {
			return strategy.Send(ctx, out, strategy.Set{Nodes: strategy.Nodes("test", jobs.Name())})
		})
		g := c.GoNode("g", forming(old.Name(), added.Name(), loner.Name()), harness.Quietly, func(cfg *node.Config) {
			cfg.Topologies = append(cfg.Topologies, strategy.Source{Name: "jobs", Strategy: watched})
		})
		awaitMesh(t, []*beam.Node{old, jobs, added})
		harness.Eventually(t, "explain counts the members and names the flag", func() bool {
			text := g.Discovery().Explain(loner.Name()).String()
			return strings.Contains(text, "topology shop: 3 nodes, 2 Erlang nodes in one cluster") &&
				strings.Contains(text, "leaves out "+loner.Name()+": started with -connect_all false")
		})
		harness.EvalWithin(t, old, "[]", "gonode_test:downs()")
	})
}
