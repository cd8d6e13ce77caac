package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/format/contract"
)

// TestServices finds services of Go nodes that hang, or from which callers get no answer in time.
func TestServices(t *testing.T) {
	for _, tt := range []struct {
		name     string
		waiting  int64
		finished int64 // every second
		want     string
	}{
		{"it hangs", 499, 0, "The service is stuck: 1 call is running, and none has finished recently. Its slowest function is sum, for which callers wait 2s on average."},
		{"too slow", 499, 50, "Calls arrive faster than the service can handle them, so callers time out while they wait. Its slowest function is sum, for which callers wait 2s on average."},
		{"busy", 499, 500, ""},
		{"a few wait", 9, 0, ""},
	} {
		n := well("prices@h", each(func(i int, p *Pulse) {
			p.Services = []contract.Calls{{
				Name: "prices", Running: 1, Waiting: tt.waiting, Finished: int64(i) * tt.finished, Slowest: "sum", Mean: 2000,
			}}
		}))
		n.Foreign = true
		found := Find(Cluster{Nodes: []Node{n}})
		if tt.want == "" {
			require.Empty(t, found, tt.name)
			continue
		}
		require.Equal(t, "Service prices on prices has 499 calls waiting", found[0].Text, tt.name)
		require.Equal(t, tt.want, found[0].Why)
	}
	once := well("a@h", each(func(_ int, p *Pulse) { p.Services = []contract.Calls{{Name: "x", Waiting: 99}} }))
	once.Pulses = once.Pulses[:1]
	require.Empty(t, Find(Cluster{Nodes: []Node{once}}), "it may be finishing them")
}

// TestSickServices keeps apart the services of one node, and names those of several nodes.
func TestSickServices(t *testing.T) {
	sick := func(name string) Node {
		return well(name, each(func(_ int, p *Pulse) {
			for _, service := range []string{"orders", "prices", "stock"} {
				p.Services = append(p.Services, contract.Calls{Name: service, Waiting: 99})
			}
		}))
	}
	var services []string
	for _, p := range Find(Cluster{Nodes: []Node{sick("a@h")}}) {
		services = append(services, p.Service)
	}
	require.Equal(t, []string{"orders", "prices", "stock"}, services)

	c := Cluster{Nodes: []Node{sick("a@h"), sick("b@h"), sick("c@h")}}
	found := Merge(c, Find(c))
	require.Len(t, found, 1)
	require.Equal(t, "a, b and c have services that are stuck", found[0].Text)
	require.Equal(t, []string{"a@h", "b@h", "c@h"}, found[0].Nodes)
	require.Len(t, found[0].Each, 9)
}
