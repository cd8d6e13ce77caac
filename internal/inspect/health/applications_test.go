package health

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// lacks returns an option that makes an application loaded, but not running.
func lacks(application string) func(*Node) {
	return func(n *Node) { n.Scan.Stopped = append(n.Scan.Stopped, application) }
}

func TestStoppedRabbitMQIsReportedEvenIfNoNodeRunsIt(t *testing.T) {
	stopped := healthyNode("rabbit@a", lacks("rabbit"))
	found := Find(Cluster{Nodes: []Node{stopped}})
	require.Equal(t, []string{"Application rabbit isn't running on rabbit"}, texts(found))
	require.Equal(t, Bad, found[0].Level)
	require.Equal(t, []string{"rabbitmqctl -n rabbit@a start_app"}, found[0].Run)

	all := Cluster{Nodes: []Node{stopped, healthyNode("rabbit@b", lacks("rabbit")), healthyNode("rabbit@c", lacks("rabbit"))}}
	require.Equal(t, []string{"a, b and c aren't running rabbit"}, shown(all))

	one := Cluster{Nodes: []Node{stopped, healthyNode("rabbit@b", runs("rabbit", "4"))}}
	require.Equal(t, []string{"Application rabbit isn't running on a, although it runs on similar nodes"}, shown(one))
}

func TestApplicationsThatNeedNotRunAreNotReported(t *testing.T) {
	for name, change := range map[string]func(*Node){
		"the node has just started": aged(5 * time.Second),
		"a dependency is starting":  func(n *Node) { n.Scan.Starting = []string{"ra"} },
		"the node is shutting down": func(n *Node) { n.Ending = Stopped },
		"another application":       func(n *Node) { n.Scan.Stopped = []string{"shop"} },
	} {
		require.Empty(t, verdicts(healthyNode("rabbit@a", lacks("rabbit"), aged(time.Minute), scannedAgo(0), change)), name)
	}
}

func TestFailedApplicationIsReportedOnce(t *testing.T) {
	for _, application := range []string{"shop", "rabbit"} {
		failed := healthyNode("web2@h", lacks(application))
		failed.Scan.Applications = []Application{{Name: application, Version: "1"}}
		c := Cluster{Nodes: []Node{healthyNode("web1@h", runs(application, "1")), failed}}
		require.Equal(t, []string{"Application " + application + " on web2 has stopped after an error"}, shown(c))
	}
}
