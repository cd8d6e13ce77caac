package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
)

// TestSubscriberCost measures how much memory a subscription uses on the subscriber's node, and how long after a third
// node is killed the last subscriber receives nodedown. It compares both with net_kernel:monitor_nodes/2.
func TestSubscriberCost(t *testing.T) {
	needs.Cost(t)
	harness.OneReleaseAlone(t, func(t *testing.T, c *harness.Cluster) {
		g := c.GoNode("go", harness.Quietly, func(cfg *node.Config) { cfg.Hidden = true })
		for _, count := range []int{2000, 20_000} {
			for i, server := range []string{"net_kernel", "{cluster_events, 'go@127.0.0.1'}"} {
				b := c.Beam(fmt.Sprint("b", count+i))
				bytes := b.Eval(t, fmt.Sprintf("gonode_subscribers:start(%d, %s)", count, server))
				var times []time.Duration
				for round := range 7 {
					victim := c.Beam(fmt.Sprintf("victim%d_%d", count+i, round), harness.Hidden)
					harness.Connect(t, g, victim)
					harness.Eval(t, b, "true", "net_kernel:connect_node('%s')", victim.Name())
					harness.EvalWithin(t, b, "true", "lists:all(fun(View) -> lists:member('%s', View) end, gonode_subscribers:views())", victim.Name())
					time.Sleep(200 * time.Millisecond) // let the nodes become idle before the crash
					start := time.Now()
					victim.Kill()
					time.Sleep(300 * time.Millisecond) // asking the subscribers any earlier would delay their nodedown
					harness.EvalWithin(t, b, "false", "lists:member('%s', lists:append(gonode_subscribers:views()))", victim.Name())
					at, ok := b.EvalTerm(t, "gonode_subscribers:down_at()").(int64)
					require.True(t, ok, "a subscriber hasn't received the nodedown")
					times = append(times, time.UnixMicro(at).Sub(start))
				}
				slices.Sort(times)
				t.Logf("%d subscribers of %s: %s bytes each, the last one knows after %v (%v to %v)",
					count, server, bytes, times[len(times)/2], times[0], times[len(times)-1])
				b.Kill()
			}
		}
	})
}
