package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestJournalTracksProblemsPerNode(t *testing.T) {
	silent := func(name string) Node { return healthyNode(name, eachPulse(func(_ int, p *Pulse) { p.Silent = true })) }
	var j Journal
	track := func(minute time.Duration, c Cluster) [2][]string {
		begun, ended := j.Track(now.Add(minute*time.Minute), Find(c))
		return [2][]string{incidentTexts(begun), incidentTexts(ended)}
	}
	a, b, c := silent("a@h"), silent("b@h"), silent("c@h")
	require.Len(t, track(0, Cluster{Nodes: []Node{a, b, healthyNode("c@h")}})[0], 2)
	require.Equal(t, [2][]string{{"c is connected, but doesn't answer"}, {}}, track(1, Cluster{Nodes: []Node{a, b, c}}))
	require.Equal(t, [2][]string{{}, {"a is connected, but doesn't answer"}}, track(3, Cluster{Nodes: []Node{healthyNode("a@h"), b, c}}))
	require.Equal(t, "Resolved after 3 minutes: a is connected, but doesn't answer", Resolved(j.Changes())[0].Text)
	require.Empty(t, Changes(Cluster{}, j.Changes()), "clients would mistake a resolved problem for a start")

	require.Len(t, track(4, Cluster{Sources: map[string]string{"dns": "x", "pods": "y"}})[0], 2, "each topology has its own problem")

	track(5, Cluster{Gaps: []Gap{{[]string{"b@h"}, []string{"c@h", "d@h"}}}})
	require.Empty(t, track(6, Cluster{Gaps: []Gap{{[]string{"a@h", "b@h"}, []string{"c@h", "d@h"}}}})[1], "b still has a gap")
}

func incidentTexts(incidents []Incident) []string {
	list := []string{}
	for _, i := range incidents {
		list = append(list, i.Text)
	}
	return list
}

func TestNoProblemHidesAnother(t *testing.T) {
	// Each function adds a problem about name to a node, with the given figure.
	for kind, add := range map[string]func(n *Node, name string, figure int64){
		KindReport: func(n *Node, name string, figure int64) {
			n.Scan.Reports = append(n.Scan.Reports, Report{From: "EMQX", Name: name, About: count(figure)})
		},
		KindAlarm: func(n *Node, name string, _ int64) { n.Scan.Alarms = append(n.Scan.Alarms, name) },
		KindStopped: func(n *Node, name string, _ int64) {
			n.Scan.Applications = append(n.Scan.Applications, Application{Name: name})
		},
		KindQueue: func(n *Node, name string, figure int64) {
			n.Scan.Queues = append(n.Scan.Queues, Queue{Name: "mail", Host: name, Ready: figure})
		},
		KindRestarts: func(n *Node, name string, figure int64) {
			n.AddRestarts([]Restarts{{Name: name, Count: figure}}, now, now)
		},
		KindMailbox: func(n *Node, name string, figure int64) {
			n.Samples[2].Mailboxes = append(n.Samples[2].Mailboxes, Mailbox{Name: fmt.Sprintf("<0.%d.0> (%s)", figure, name), Messages: figure})
		},
		KindLink: func(n *Node, name string, figure int64) {
			for i := range n.Samples {
				n.Samples[i].Links = append(n.Samples[i].Links, Link{name, figure})
			}
		},
		KindWaiting: func(n *Node, name string, figure int64) {
			for i := range n.Samples {
				n.Samples[i].Groups = append(n.Samples[i].Groups, WaitingGroup{Peer: name, Count: figure, Stayed: figure})
			}
		},
	} {
		t.Run(kind, func(t *testing.T) {
			figure := int64(LongQueue)
			find := func(names []string) []Problem {
				n := healthyNode("a@h", sampled(Sample{}, Sample{}, Sample{}))
				for _, name := range names {
					figure++
					add(&n, name, figure)
				}
				return Find(Cluster{Nodes: []Node{n}})
			}
			var j, other Journal
			names, ids := strings.Fields("v w x y z"), []string{}
			for i := range names {
				begun, ended := j.Track(now, find(names[:i+1]))
				require.Len(t, begun, 1)
				require.Empty(t, ended)
				require.Equal(t, kind, begun[0].Kind)
				ids = append(ids, begun[0].ID)
			}
			_, ended := j.Track(now, find(names[:4]))
			require.Len(t, ended, 1)
			require.Equal(t, ids[4], ended[0].ID)
			begun, _ := other.Track(now.Add(time.Hour), find(names[2:3]))
			require.Equal(t, ids[2], begun[0].ID, "another node uses the same ID")
		})
	}
}

func TestProblemKeepsItsIDWhileItChanges(t *testing.T) {
	ticks := func(times ...int64) (c Cluster) {
		for i, seconds := range times {
			c.Nodes = append(c.Nodes, healthyNode(fmt.Sprint("web", i), func(n *Node) { n.Scan.Settings.TickTime = seconds }))
		}
		return c
	}
	logs := func(perSecond int64) Cluster {
		return Cluster{Nodes: []Node{healthyNode("a@h", func(n *Node) { n.Errors = []Errors{{Count: 2 * perSecond, Milliseconds: 2000}} })}}
	}
	hangs := Cluster{Nodes: []Node{healthyNode("a@h", eachPulse(func(_ int, p *Pulse) { p.Silent = true }))}}
	for name, c := range map[string]struct {
		steps []Cluster
		want  string
	}{
		"a node hangs and times out":    {[]Cluster{hangs, {Gone: []Gone{{Node: "a@h", Overdue: true}}}}, "+bad -bad"},
		"other nodes become a minority": {[]Cluster{ticks(5, 60, 60), ticks(5, 5, 60)}, "+bad -bad"},
		"a warning":                     {[]Cluster{logs(2), logs(3)}, "+warn -warn"},
		"a warning becomes bad":         {[]Cluster{logs(2), logs(40), logs(2), logs(40), logs(2)}, "+warn +bad -bad"},
	} {
		var j Journal
		var got []string
		ids := map[string]bool{}
		for _, step := range append(c.steps, Cluster{}) {
			begun, ended := j.Track(now, Find(step))
			for _, i := range begun {
				got, ids[i.ID] = append(got, "+"+i.Level), true
			}
			for _, i := range ended {
				got, ids[i.ID] = append(got, "-"+i.Level), true
			}
		}
		require.Equal(t, c.want, strings.Join(got, " "), name)
		require.Len(t, ids, 1, name)
	}
}

func TestFailedQueryOpensAnIncidentOnlyIfTheNodeStays(t *testing.T) {
	for ending, delay := range map[Ending]time.Duration{"": uncheckedDelay, GaveUp: shutdownDelay} {
		n := healthyNode("shop@h")
		n.Ending = ending
		n.Record(Outcome{State: Failed, Reason: "the query timed out"}, QueryApplications)
		problems := Find(Cluster{Nodes: []Node{n}})
		var j Journal

		begun, _ := j.Track(now, problems)
		require.Empty(t, begun)
		_, ended := j.Track(now.Add(time.Second), nil)
		require.Empty(t, ended)

		later := now.Add(time.Hour)
		j.Track(later, problems)
		begun, _ = j.Track(later.Add(delay-time.Second), problems)
		require.Empty(t, begun)
		begun, _ = j.Track(later.Add(delay), problems)
		require.Len(t, begun, 1)
	}
}
