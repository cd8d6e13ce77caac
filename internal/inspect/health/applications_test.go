package health

import (
	"slices"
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

func starts(application string) func(*Node) {
	return func(n *Node) { n.Scan.Starting = []string{application} }
}

func TestApplicationThatStartsOnNoNodePagesOnce(t *testing.T) {
	stuck := healthyNode("a@h", starts("shop"))
	for name, tt := range map[string]struct {
		nodes []Node
		pages int
	}{
		"on its only node":          {[]Node{stuck}, 1},
		"on every node":             {[]Node{stuck, healthyNode("b@h", starts("shop"))}, 1},
		"beside another one":        {[]Node{stuck, healthyNode("b@h", runs("mail", "1")), {Name: "c@h", Hidden: true}}, 1},
		"it runs on another node":   {[]Node{stuck, healthyNode("b@h", runs("shop", "1"))}, 0},
		"another may run it":        {[]Node{stuck, {Name: "b@h"}}, 0},
		"it may have started since": {[]Node{healthyNode("a@h", starts("shop"), aged(130*time.Second), scannedAgo(30*time.Second))}, 0},
	} {
		found := Find(Cluster{Nodes: tt.nodes})
		require.NotContains(t, found[0].Why, "RabbitMQ", name)
		begun, _ := new(Journal).Track(now, found)
		require.Len(t, slices.DeleteFunc(begun, func(i Incident) bool { return i.Level != Bad }), tt.pages, name)
	}
	require.Contains(t, Find(Cluster{Nodes: []Node{healthyNode("a@h", starts("rabbit"))}})[0].Why, "RabbitMQ waits")
}

func TestJobThatWorksInItsStartDoesNotPage(t *testing.T) {
	for _, tt := range []struct {
		isListed bool
		stay     time.Duration
		want     string
	}{{false, 5 * time.Minute, Warn}, {true, 5 * time.Minute, Bad}, {false, deployTime, Bad}} {
		var r Membership
		shop, job := healthyNode("shop@h", runs("shop", "1")), healthyNode("backfill@h", starts("backfill"), runs("ecto", "1"), aged(tt.stay))
		job.Named = tt.isListed
		r.Update(now.Add(-time.Hour), []*Node{&shop}, nil)
		r.Update(now.Add(-tt.stay), []*Node{&shop, &job}, nil)
		job.Temporary = r.IsTemporary(job.Name, now)
		require.Equal(t, tt.want, Find(Cluster{Nodes: []Node{job, shop}})[0].Level, "%+v", tt)
	}
}

func TestReplicaThatIsStuckInItsStartIsNoJob(t *testing.T) {
	var r Membership
	running, stuck := healthyNode("shop1@h", runs("shop", "1")), healthyNode("shop2@h", starts("shop"), aged(5*time.Minute))
	r.Update(now.Add(-time.Hour), []*Node{&running}, nil)
	r.Update(now.Add(-5*time.Minute), []*Node{&running, &stuck}, nil)
	require.False(t, r.IsTemporary(stuck.Name, now))
}

func TestStoppedMnesiaIsReportedOnMembersOfDatabase(t *testing.T) {
	member := func(application, running string) Node {
		return databaseMember("a@h", application, running, "a@h b@h", "")
	}
	for name, tt := range map[string]struct {
		nodes []Node
		want  bool
	}{
		"it has stopped":            {[]Node{member("shop", "a@h"), healthyNode("b@h", lacks("mnesia"))}, true},
		"it was never loaded":       {[]Node{member("shop", "a@h"), healthyNode("b@h")}, true},
		"it has started since":      {[]Node{member("shop", "a@h b@h"), healthyNode("b@h")}, false},
		"the node is no member":     {[]Node{member("shop", "a@h"), healthyNode("c@h", lacks("mnesia"))}, false},
		"the node has just started": {[]Node{member("shop", "a@h"), healthyNode("b@h", aged(5*time.Second), scannedAgo(0))}, false},
		"it waits for its cluster":  {[]Node{member("shop", "a@h"), healthyNode("b@h", starts("shop"), aged(time.Minute))}, false},
		"it is shutting down":       {[]Node{member("shop", "a@h"), healthyNode("b@h", func(n *Node) { n.Ending = Stopped })}, false},
		"it hasn't been scanned":    {[]Node{member("shop", "a@h"), {Name: "b@h"}}, false},
		"RabbitMQ manages it":       {[]Node{member("rabbit", "a@h"), healthyNode("b@h", lacks("mnesia"))}, false},
	} {
		found := ofKind(KindStopped, Cluster{Nodes: tt.nodes})
		require.Equal(t, tt.want, slices.Contains(texts(found), "Application mnesia isn't running on b"), name)
		var journal Journal
		early, _ := journal.Track(now, found)
		require.Empty(t, early, "%s: a deployment may stop Mnesia first", name)
		late, _ := journal.Track(now.Add(restartTime), found)
		require.Equal(t, tt.want, len(late) == 1, name)
	}
}
