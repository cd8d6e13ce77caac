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

// A quorum is a group of nodes that only works while more than half of them run an application.
type quorum struct {
	name        string
	application string
	members     []string // sorted
	effect      string   // what happens without a majority
}

// majority finds RabbitMQ and Ra clusters in which at most half of the nodes are running.
func majority(v *view) (found []Problem) {
	seen := map[string]bool{}
	for _, n := range v.connected {
		for _, q := range n.quorums() {
			key := strings.Join(q.members, " ")
			if seen[key] {
				continue
			}
			seen[key] = true
			running, lost := v.divide(q, n)
			if len(running) > 0 && len(running) <= len(lost) {
				found = append(found, v.majorityProblem(q, running, lost))
			}
		}
	}
	return found
}

// quorums returns the quorums that a node knows.
func (n *Node) quorums() (all []quorum) {
	add := func(name, application string, members []string, effect string) {
		all = append(all, quorum{name, application, slices.Sorted(slices.Values(members)), effect})
	}
	switch d := n.Scan.Database; {
	case d == nil || !n.runs("rabbit"):
	case d.Raft:
		add("RabbitMQ", "rabbit", d.Known, "No client can declare a queue, and quorum queues and streams are unavailable,")
	case len(d.Known) >= 3:
		add("RabbitMQ", "rabbit", d.Known, "Quorum queues and streams are unavailable")
	}
	for _, g := range n.Scan.Raft {
		add(g.Name, "ra", g.Members, "This Ra or Khepri cluster can't accept writes")
	}
	return all
}

// divide returns the members of a quorum that are running, and the others. from is the node that has reported the quorum.
func (v *view) divide(q quorum, from *Node) (running, lost []string) {
	for _, name := range q.members {
		if v.mayRun(name, q.application, from) {
			running = append(running, name)
		} else {
			lost = append(lost, name)
		}
	}
	return running, lost
}

// mayRun reports whether the named node is connected, and isn't known to lack the application.
func (v *view) mayRun(name, application string, from *Node) bool {
	n := v.byName[name]
	switch {
	case n == nil:
		return slices.Contains(from.Sees, name) // we may not have connected to it yet
	case n.Missing != "":
		return false
	case n.outcomeOf(QueryApplications).State != Done:
		return true
	}
	return n.runs(application)
}

func (v *view) majorityProblem(q quorum, running, lost []string) Problem {
	return Problem{
		Kind:   KindMajority,
		about:  q.name,
		shared: true,
		Level:  Bad,
		Nodes:  running,
		Text: fmt.Sprintf("%s has lost its majority: only %d of its %d nodes %s running (%s)", q.name, len(running), len(q.members),
			plural(int64(len(running)), "is", "are"), list(v.shorts(running))),
		Note:    "no majority",
		Why:     q.effect + " until more than half of the nodes are running.",
		restart: "Start " + q.name + " on " + list(v.shorts(lost)) + ".",
	}
}
