package engine

import (
	"maps"
	"slices"
	"strings"
	"time"

	"gonode/discovery"
	"gonode/events"
	"gonode/strategy"
)

// This file has the difference between the mesh and the other sources. A topology is authoritative: it defines which nodes
// belong to the cluster. The mesh only reports which nodes are connected to other members. The engine dials the nodes of both,
// but only an authoritative source
//
//   - keeps a node from being pruned, or makes it a candidate for pruning by dropping it,
//   - is waited for, by the first discovery and by pruning after a reload,
//   - has to confirm a result with far fewer nodes, and
//   - is named as a possible reason why a node is missing.
//
// In return, a report from the mesh shows that the node is running, so it ends the node's backoff. The mesh is slow to notice
// that a node has left, so checkNode waits longer before it warns about a node that no authoritative source lists.

// isAuthoritative reports whether the named source defines which nodes belong to the cluster. Only this file calls it.
func isAuthoritative(source string) bool { return source != discovery.Mesh }

// authoritativeSources returns the authoritative sources, sorted by name.
func (c *core) authoritativeSources() []*source {
	sources := slices.SortedFunc(maps.Values(c.sources), func(a, b *source) int { return strings.Compare(a.Name, b.Name) })
	return slices.DeleteFunc(sources, func(s *source) bool { return !isAuthoritative(s.Name) })
}

// expectedNodes returns the number of nodes with which to compare the next result of s. The mesh may shrink at any time.
func (s *source) expectedNodes() int {
	if !isAuthoritative(s.Name) {
		return 0
	}
	return s.Nodes
}

// authoritativeFirst is the order of listing.wants on which authoritativeWants relies.
func authoritativeFirst(a, b want) int {
	return falseFirst(!isAuthoritative(a.Source), !isAuthoritative(b.Source))
}

// authoritativeWants returns the wants of the authoritative sources. The caller must not modify them.
func (l *listing) authoritativeWants() []want {
	for i, w := range l.wants {
		if !isAuthoritative(w.Source) {
			return l.wants[:i]
		}
	}
	return l.wants
}

// configured reports whether an authoritative source lists the node.
func (l *listing) configured() bool { return len(l.authoritativeWants()) > 0 }

// isCurrentlyConfigured reports whether the node is in the latest result of an authoritative source. Unlike configured, it
// ignores the wants that are kept because that result is suspect or incomplete.
func (l *listing) isCurrentlyConfigured() bool {
	return slices.ContainsFunc(l.authoritativeWants(), want.isCurrent)
}

// needsHandover reports whether pruning has to wait for the new strategies if w is dropped.
func (w want) needsHandover() bool { return w.inherited && isAuthoritative(w.Source) }

// found is called when a source starts to list t, and hasn't been listing it under another name.
func (t *target) found(source string, basis strategy.Basis, now time.Time) {
	if isAuthoritative(source) {
		t.listing.foundBy(basis)
	} else {
		t.hurry(now)
	}
}

// listedAnew is called for each name under which a source starts to list t.
func (t *target) listedAnew(source string) {
	if isAuthoritative(source) {
		t.listing.listedAnew()
		t.attempt.listedAnew()
		t.pruning.listedAnew()
	}
}

// dropped records that a source no longer lists t.
func (c *core) dropped(t *target, source string, now time.Time) {
	if isAuthoritative(source) && !t.configured() {
		t.listing.dropped(now)
	}
	c.record(t, events.Decision{Time: now, Kind: events.KindUnwanted, Source: source})
}
