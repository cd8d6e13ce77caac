package health

import (
	"fmt"
	"slices"
	"strings"
)

var majorityRule = rule{
	area:  "majorities",
	kinds: []string{KindMajority},
	needs: []Query{QueryDatabase, QueryApplications},
	find:  majority,
	on:    func(n *Node) bool { return n.runs("ra") },
}

// RaftGroup is a Ra cluster, such as a Khepri store.
type RaftGroup struct {
	Name    string   `json:"name"`
	Members []string `json:"members"` // node names
}

// majority finds RabbitMQ and Ra clusters in which at most half of the nodes are running.
func majority(v *view) (found []Problem) {
	seen := map[string]bool{}
	check := func(from *Node, name, application string, members []string, why string) {
		members = slices.Sorted(slices.Values(members))
		key := strings.Join(members, " ")
		if seen[key] {
			return
		}
		seen[key] = true
		var running, lost []string
		for _, member := range members {
			n := v.byName[member]
			if n == nil && slices.Contains(from.Sees, member) { // we haven't connected to it yet
				running = append(running, member)
			} else if n == nil || n.Missing != "" || n.outcome([]Query{QueryApplications}).State == Done && !n.runs(application) {
				lost = append(lost, member)
			} else {
				running = append(running, member)
			}
		}
		if 2*len(running) > len(members) || len(running) == 0 {
			return
		}
		found = append(found, Problem{
			Kind:   KindMajority,
			about:  name,
			shared: true,
			Level:  Bad,
			Nodes:  running,
			Text: fmt.Sprintf("%s has lost its majority: only %d of its %d nodes %s running (%s)", name, len(running), len(members),
				plural(int64(len(running)), "is", "are"), list(v.shorts(running))),
			Note: "no majority",
			Why:  why + " until more than half of the nodes are running.",
			Fix:  "Start " + name + " on " + list(v.shorts(lost)) + ".",
		})
	}
	for _, n := range v.connected {
		switch d := n.Scan.Database; {
		case d == nil || !n.runs("rabbit"):
		case d.Raft:
			check(n, "RabbitMQ", "rabbit", d.Known, "No client can declare a queue, and quorum queues and streams are unavailable,")
		case len(d.Known) >= 3:
			check(n, "RabbitMQ", "rabbit", d.Known, "Quorum queues and streams are unavailable")
		}
		for _, g := range n.Scan.Raft {
			check(n, g.Name, "ra", g.Members, "This Ra or Khepri cluster can't accept writes")
		}
	}
	return found
}
