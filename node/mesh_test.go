package node_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/node"
	"gonode/node/nodetest"
)

// Short-lived nodes whose names sort before and after that of a lasting peer must not take all of its turns.
func TestMeshQueriesEveryPeerWhileNodesComeAndGo(t *testing.T) {
	for _, jobs := range [][]string{{"export", "sync", "export"}, {"sync", "export", "sync"}} {
		synctest.Test(t, func(t *testing.T) {
			join := func(name string, peer *node.Node) *node.Node {
				n := nodetest.Start(t, func(c *node.Config) { c.Name, c.MeshInterval = name+"@127.0.0.1", -1 })
				require.NoError(t, n.Connect(t.Context(), peer.Name()))
				synctest.Wait()
				return n
			}
			n := nodetest.Start(t, func(c *node.Config) { c.MeshInterval = node.DefaultMeshInterval })
			web := join("web", join("shop", n))
			hasFoundWeb := func() bool {
				return slices.ContainsFunc(n.Nodes(), func(p node.Peer) bool { return p.Name == web.Name() })
			}
			require.False(t, hasFoundWeb())

			time.Sleep(node.DefaultMeshInterval / 2)
			for i, name := range jobs {
				job := join(fmt.Sprint(name, i), n)
				time.Sleep(node.DefaultMeshInterval)
				require.NoError(t, job.Shutdown(t.Context()))
			}
			require.True(t, hasFoundWeb())
		})
	}
}
