package health

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Journal tracks the open problems, and keeps the latest changes. The zero value is ready to use.
type Journal struct {
	open    map[string]Incident // by ID
	changes []Change            // oldest first
}

// Incident is a problem from its beginning to its end.
type Incident struct {
	ID      string // depends only on what the problem is about, so it is the same for everyone who watches the cluster
	Problem        // the latest report; once the level is Bad, later warnings don't overwrite it

	since time.Time
}

// ids returns an incident ID for each node that p affects, or a single ID if p doesn't belong to particular nodes.
func (p *Problem) ids() (ids []string) {
	kind, nodes := p.Kind, p.Nodes
	if kind == KindSilent {
		kind = KindMissing // a node that hangs is silent until its connection times out, and then missing
	}
	if p.shared || len(nodes) == 0 {
		nodes = []string{""}
	}
	for _, node := range nodes {
		sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%s", kind, node, p.about))
		ids = append(ids, fmt.Sprintf("%x", sum[:8]))
	}
	return ids
}

// Track returns the incidents that have begun or become Bad since the previous call, and those that have ended. A problem
// that affects several nodes is tracked under the first of them, and ends when no such problem lists that node.
func (j *Journal) Track(now time.Time, problems []Problem) (begun, ended []Incident) {
	open := map[string]Incident{}
	for _, p := range problems {
		for i, id := range p.ids() {
			before, known := j.open[id]
			if _, isDone := open[id]; isDone || !known && i > 0 {
				continue
			}
			incident := before
			if !known {
				incident = Incident{ID: id, since: now}
			}
			if i == 0 && (p.Level == Bad || before.Level != Bad) {
				incident.Problem = p
			}
			if incident.Level != before.Level {
				begun = append(begun, incident)
			}
			open[id] = incident
		}
	}
	for _, id := range slices.Sorted(maps.Keys(j.open)) {
		if _, still := open[id]; !still {
			old := j.open[id]
			ended = append(ended, old)
			j.Add(Change{Time: now, Nodes: old.Nodes, Ended: old.Kind, Text: "Resolved after " + duration(now.Sub(old.since)) + ": " + old.Text})
		}
	}
	j.open = open
	return begun, ended
}

// Add records a change, and drops the oldest one if the journal is full.
func (j *Journal) Add(c Change) {
	j.changes = append(recent(j.changes, min(len(j.changes), maxGone)), c)
}

// Changes returns the recent changes, oldest first.
func (j *Journal) Changes() []Change { return slices.Clone(j.changes) }
