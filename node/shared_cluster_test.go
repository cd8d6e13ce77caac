package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
	"gonode/strategy"
	"gonode/strategy/engine"
)

// Inspection expects a connection between two peers if the node reports the same name for them.
func TestTopologiesOfPeersNamesSharedCluster(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	const b, c = "b@127.0.0.1", "c@127.0.0.1"
	for _, name := range []string{b, c} {
		start(t, name, port, func(c *Config) { c.MeshInterval = -1 })
	}
	web, jobs := make(fakeStrategy), make(fakeStrategy)
	sources := []strategy.Source{{Name: "web", Strategy: web}, {Name: "jobs", Strategy: jobs, Cluster: "web"}}
	a := start(t, "a@127.0.0.1", port, func(c *Config) { c.Topologies = sources })
	web.list(b)
	jobs.list(c)
	require.NoError(t, a.Discovery().WaitMembers(testContext(t), 2))
	require.Equal(t, map[string][]string{b: {"web"}, c: {"web"}}, a.topologiesOfPeers())

	separate := []strategy.Source{sources[0], {Name: "jobs", Strategy: jobs}}
	require.NoError(t, a.Discovery().Reconfigure(separate, engine.PruneNever, 0))
	require.Equal(t, map[string][]string{b: {"web"}, c: {"jobs"}}, a.topologiesOfPeers())
}
