package health

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Journal tracks the open problems, and keeps the latest changes. The zero value is ready to use.
type Journal struct {
	open    map[string]Incident  // by ID
	seen    map[string]time.Time // when each current problem first appeared, by ID
	changes []Change             // oldest first
}

// Incident is a problem from its beginning to its end.
type Incident struct {
	ID      string // depends only on what the problem is about, so it is the same for everyone who watches the cluster
	Problem        // the latest report; once the level is Bad, later warnings don't overwrite it

	since time.Time
}

// ids returns an incident ID for each node that p affects, or a single ID if p doesn't belong to particular nodes.
func (p *Problem) ids() (ids []string) {
	kind := p.Kind
	if kind == KindSilent {
		kind = KindMissing // a node that hangs is silent until its connection times out, and then missing
	}
	nodes := p.Nodes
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
	seen := map[string]time.Time{}
	for _, p := range problems {
		for i, id := range p.ids() {
			if _, isDone := open[id]; isDone {
				continue
			}
			before, wasOpen := j.open[id]
			seen[id] = cmp.Or(j.seen[id], now)
			mayOpen := i == 0 && p.Loop == "" && now.Sub(seen[id]) >= p.delay
			if !mayOpen { // it only keeps an earlier incident open
				if wasOpen {
					open[id] = before
				}
				continue
			}
			incident := Incident{ID: id, Problem: p, since: now}
			if wasOpen {
				incident = before.updated(p)
			}
			if incident.Level != before.Level {
				begun = append(begun, incident)
			}
			open[id] = incident
		}
	}
	for _, id := range slices.Sorted(maps.Keys(j.open)) {
		if _, still := open[id]; !still {
			ended = append(ended, j.open[id])
			j.Add(j.open[id].resolved(now))
		}
	}
	j.open = open
	j.seen = seen
	return begun, ended
}

// updated returns the incident with p as its latest report, unless that would lower its level.
func (i Incident) updated(p Problem) Incident {
	if p.Level == Bad || i.Level != Bad {
		i.Problem = p
	}
	return i
}

// resolved returns the journal entry for the end of the incident.
func (i Incident) resolved(now time.Time) Change {
	return Change{Time: now, Nodes: i.Nodes, Ended: i.Kind, Text: "Resolved after " + duration(now.Sub(i.since)) + ": " + i.Text}
}

// Add records a change, and drops the oldest one if the journal is full.
func (j *Journal) Add(c Change) {
	j.changes = append(recent(j.changes, min(len(j.changes), maxGone)), c)
}

// Changes returns the recent changes, oldest first.
func (j *Journal) Changes() []Change { return slices.Clone(j.changes) }
