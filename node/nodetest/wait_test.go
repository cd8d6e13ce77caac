package nodetest

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/node"
	"gonode/strategy"
)

func TestWaitIncludesUnlistedMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		noMesh := func(cfg *node.Config) { cfg.MeshInterval = -1 }
		seed, member := Start(t, noMesh), Start(t, noMesh)
		require.NoError(t, seed.Connect(t.Context(), member.Name()))

		begin := time.Now()
		n := Start(t, func(cfg *node.Config) {
			cfg.Wait, cfg.MeshInterval = -1, time.Hour
			cfg.Topologies = strategy.Sources(strategy.Func(func(ctx context.Context, out chan<- strategy.Set) error {
				return strategy.Send(ctx, out, strategy.Set{Nodes: strategy.Nodes("test", seed.Name())})
			}))
		})
		require.Len(t, n.Nodes(), 2)
		require.Less(t, time.Since(begin), time.Second)
	})
}
