package health

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestScriptBeforeTheRealNodeIsNotMissing(t *testing.T) {
	for _, tt := range []struct {
		name  string
		steps string // the nodes that are present, every 15 seconds; only those called shop run an application
		want  string // for each step, whether a problem is bad
	}{
		{"the real node follows", "shop@1, shop@1 migrate@2, shop@1, shop@1, shop@1 shop@2, shop@1 shop@2, shop@1 shop@2", "......."},
		{"it starts before the script halts", "shop@1, shop@1 migrate@2, shop@1 migrate@2 shop@2, shop@1 shop@2", "...."},
		{"monitoring begins during the script", "shop@1 migrate@2, shop@1, shop@1 shop@2, shop@1 shop@2, shop@1 shop@2", "....."},
		{"two scripts run first", ", migrate@1, , seed@1, , , shop@1, shop@1, shop@1", "........."},
		{"three hosts run it", ", migrate@1, , migrate@2, shop@1, shop@1 migrate@3, shop@1 shop@2, shop@1 shop@2 shop@3", "........"},
		{"three deployments run it", ", migrate@1, a@1, a@1 migrate@2, a@1 b@2, a@1 b@2 migrate@3, a@1 b@2 c@3", "......."},
		{"the real node crashes later", "shop@1, shop@1 migrate@2, shop@1 shop@2, shop@1", "...!"},
		{"no node follows", "shop@1, shop@1 migrate@2, shop@1, shop@1, shop@1, shop@1", ".....!"},
		{"it follows too late", "shop@1, shop@1 migrate@2, shop@1, shop@1, shop@1, shop@1, shop@1, shop@1 shop@2", ".....!!!"},
		{"a node comes up on another host", "shop@1, shop@1 migrate@2, shop@1, shop@1 shop@3, shop@1 shop@3, shop@1 shop@3", ".....!"},
		{"the script keeps failing", "shop@1, shop@1 job1@2, shop@1 job2@2, shop@1 job3@2, shop@1 job4@2", "....!"},
		{"a node with an application crashes", "shop@1, shop@1 shop@2, shop@1, shop@1 other@2", "..!!"},
		{"a replica crashes in a cluster without applications", "db@1, db@1 db@2, db@1", "..!"},
	} {
		var r Membership
		var running map[string]*Node
		got := ""
		for i, step := range strings.Split(tt.steps, ",") {
			at := now.Add(time.Duration(i) * 15 * time.Second)
			before := running
			running = map[string]*Node{}
			listed := map[string]bool{} // the names in epmd
			for name := range strings.FieldsSeq(step) {
				listed[name] = true
				if running[name] = before[name]; running[name] == nil {
					running[name] = nodeOnListedHost(name, at)
				}
			}
			r.Update(at, slices.Collect(maps.Values(running)), listed)
			found := Find(Cluster{Gone: r.Gone(at), Crashes: r.Crashes(at)})
			if slices.ContainsFunc(found, func(p Problem) bool { return p.Level == Bad }) {
				got += "!"
			} else {
				got += "."
			}
		}
		assert.Equal(t, tt.want, got, tt.name)
	}
}

func nodeOnListedHost(name string, started time.Time) *Node {
	application := "kernel"
	if strings.HasPrefix(name, "shop") {
		application = "shop"
	}
	n := healthyNode(name, runs(application, "1"))
	n.ByHost = true
	n.Pulses = []Pulse{{At: started, Started: started}}
	return &n
}
