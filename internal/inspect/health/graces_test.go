package health

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhatAGraceHidesIsNotCalledChecked(t *testing.T) {
	justStarted := func(n *Node) {
		eachPulse(func(_ int, p *Pulse) { p.Started = now.Add(-time.Second) })(n)
		n.Scan.At = now
	}
	old := healthyNode("web1@h", runs("shop", "1.0.0"))
	for _, tt := range []struct {
		change     func(*Node)
		area, want string
	}{
		{runs("shop", "1.1.0"), "versions", "web1 runs shop 1.0.0, but web2 runs 1.1.0"},
		{func(n *Node) { n.Scan.Release = "28" }, "versions", "web1 runs Erlang/OTP 27, but web2 runs 28"},
		{func(n *Node) { n.Scan.Starting = []string{"shop"} }, "applications", "web2 is still starting shop"},
		{func(n *Node) { n.Scan.Stopped = []string{"shop"} }, "applications", "Application shop isn't running on web2, although it runs on similar nodes"},
	} {
		c := Cluster{Nodes: []Node{old, healthyNode("web2@h", justStarted, tt.change)}}
		require.Empty(t, Find(c), tt.want)
		extent := ExtentOf(c)
		checked, notChecked := extent.Checked, extent.NotChecked
		require.NotContains(t, checked, tt.area)
		require.Equal(t, "Too early to judge, because nodes have started recently: "+tt.want+".", notChecked)

		c = c.aged(longestGrace)
		require.Equal(t, []string{tt.want}, texts(Find(c)))
		notChecked = ExtentOf(c).NotChecked
		require.Empty(t, notChecked)
	}

	extent := ExtentOf(Cluster{Nodes: []Node{old, healthyNode("web2@h", justStarted, runs("shop", "1.0.0"))}})
	checked, notChecked := extent.Checked, extent.NotChecked
	require.Contains(t, checked, "versions")
	require.Empty(t, notChecked)
}
