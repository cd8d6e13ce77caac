package cluster

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/freeport"
	"gonode/node"
	"gonode/strategy"
)

// `gonode doctor` reports nodes that could connect but haven't, even on an IPv6-only network.
func TestDoctorReportsUnconnectedNodes(t *testing.T) {
	eachNetworkOf(t, harness.Newest(t), func(t *testing.T, on network) {
		h := on.hosts(t, 3)
		lab, err := beam.Open()
		require.NoError(t, err)
		var all []beam.Options
		for i := 1; i <= 2; i++ {
			e, err := lab.LaunchEPMDIn(t.Context(), on.release, h.name(i), formEPMD)
			t.Cleanup(e.Kill)
			require.NoError(t, err)
			all = append(all, beam.Options{
				Release: on.release, Name: "a@" + h.address(i), Cookie: harness.Cookie, EPMDPort: formEPMD, Namespace: h.name(i),
				Args: h.erlang(),
			})
		}
		beam.StartAll(t, all...)
		c := &harness.Cluster{T: t, Release: on.release, EPMD: &beam.EPMD{Port: formEPMD}, Sockets: t.TempDir()}
		doctor := c.Shell("exec ip netns exec " + h.name(3) + " gonode doctor --step-timeout 30s " + all[0].Name + " " + all[1].Name)
		doctor.Exits(1)
		require.Contains(t, doctor.Stdout.String(), "[mesh_hole]")
	})
}

// Nodes form a cluster even if they use a custom epmd module, which may lack some functions.
func TestFormWithCustomEPMDModule(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		for _, module := range []string{"gonode_address", "gonode_port"} {
			t.Run(module, func(t *testing.T) {
				ports := map[string]int{"a": freeport.Get(), "b": freeport.Get()}
				var nodes []*beam.Node
				var found []strategy.Node
				for name, port := range ports {
					nodes = append(nodes, c.Beam(name, func(o *beam.Options) {
						o.Args = []string{"-epmd_module", module}
						o.Env = []string{fmt.Sprintf("GONODE_PORTS=a=%d b=%d", ports["a"], ports["b"])}
					}))
					recordDowns(t, nodes[len(nodes)-1])
					address := fmt.Sprintf("127.0.0.1:%d", port)
					found = append(found, strategy.Node{Name: name + "@127.0.0.1", Address: address})
				}
				c.GoNode(module, func(cfg *node.Config) {
					cfg.Hidden = true
					cfg.Topologies = []strategy.Source{{Name: "shop", Form: true, Strategy: strategy.Func(
						func(ctx context.Context, out chan<- strategy.Set) error {
							return strategy.Send(ctx, out, strategy.Set{Nodes: found})
						})}}
				})
				awaitMesh(t, nodes)
				requireSteady(t, nodes)
				for _, b := range nodes {
					b.Kill()
				}
			})
		}
	})
}
