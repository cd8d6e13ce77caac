package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/format/contract"
)

func TestStuckAndSlowServicesAreReported(t *testing.T) {
	for _, tt := range []struct {
		name     string
		waiting  int64
		finished int64 // per second
		canceled int64 // the part of finished whose callers have given up
		want     string
	}{
		{"it hangs", 499, 0, 0, "The service is stuck: 1 call is running, and none has finished recently. Its slowest function is sum, for which callers wait 2s on average."},
		{"too slow", 499, 50, 0, "Calls arrive faster than the service can handle them, so callers time out while they wait. Its slowest function is sum, for which callers wait 2s on average."},
		{"busy", 499, 500, 0, ""},
		{"it hangs, and callers retry", 499, 500, 500, "The service is stuck: 1 call is running, and none has finished recently. Its slowest function is sum, for which callers wait 2s on average."},
		{"a few wait", 9, 0, 0, ""},
	} {
		n := healthyNode("prices@h", eachPulse(func(i int, p *Pulse) {
			p.Services = []contract.Calls{{
				Name: "prices", Running: 1, Waiting: tt.waiting, Finished: int64(i) * tt.finished, Canceled: int64(i) * tt.canceled,
				Slowest: "sum", Mean: 2000,
			}}
		}))
		n.Foreign = true
		found := Find(Cluster{Nodes: []Node{n}})
		if tt.want == "" {
			require.Empty(t, found, tt.name)
			continue
		}
		require.Len(t, found, 1, tt.name)
		require.Equal(t, "Service prices on prices has 499 calls waiting", found[0].Text, tt.name)
		require.Equal(t, tt.want, found[0].Why)
		n.Pulses = append(n.Pulses, Pulse{At: now, Silent: true})
		require.Equal(t, found, Find(Cluster{Nodes: []Node{n}}), "a missed pulse doesn't solve the problem")
	}
	once := healthyNode("a@h", eachPulse(func(_ int, p *Pulse) { p.Services = []contract.Calls{{Name: "x", Waiting: 99}} }))
	once.Pulses = once.Pulses[:1]
	require.Empty(t, Find(Cluster{Nodes: []Node{once}}), "it may be finishing them")
}

func TestServiceProblemsAreMergedOnlyAcrossNodes(t *testing.T) {
	stuck := func(name string) Node {
		return healthyNode(name, eachPulse(func(_ int, p *Pulse) {
			for _, service := range []string{"orders", "prices", "stock"} {
				p.Services = append(p.Services, contract.Calls{Name: service, Waiting: 99})
			}
		}))
	}
	var services []string
	for _, p := range Find(Cluster{Nodes: []Node{stuck("a@h")}}) {
		services = append(services, p.Service)
	}
	require.Equal(t, []string{"orders", "prices", "stock"}, services)

	c := Cluster{Nodes: []Node{stuck("a@h"), stuck("b@h"), stuck("c@h")}}
	found := Merge(c, Find(c))
	require.Len(t, found, 1)
	require.Equal(t, "a, b and c have services that are stuck", found[0].Text)
	require.Equal(t, []string{"a@h", "b@h", "c@h"}, found[0].Nodes)
	require.Len(t, found[0].Each, 9)
}
