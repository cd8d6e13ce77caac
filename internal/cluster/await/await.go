// Package await decides whether a booting node is first, which means that no other listed node is running; see
// gonode_events:await_cluster/1. Package form judges the nodes that the local node is connected to, and this package the rest. It
// does no I/O and reads no clock. Package engine supplies the [Evidence], and package search runs the requests.
//
// A failed dial doesn't show that a node is down, because the local node may have another cookie, or no route. So the booting node
// also searches for the missing nodes itself. A node that it finds running counts, even if it is paused or refuses connections.
//
// The exception is a stranger: a node with another name before the @, which is listed only because of its host or a heartbeat. It may
// be RabbitMQ, a shell or another project, so it counts only if the booting node might be able to connect to it. To find that out,
// the booting node tries one handshake.
package await

import (
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	searchEvery = time.Second     // the pause between two searches for the same nodes
	resultsLast = 5 * time.Second // how long a search or a verdict counts
)

// Evidence is what the local node has found out since the booting node connected.
type Evidence struct {
	// IsDiscovered is set if every strategy has returned a complete result, apart from the nodes on Hosts.
	IsDiscovered bool

	// Missing has the listed nodes that are connected neither to the local node nor to the booting node's group.
	Missing map[string]Node

	// Hosts are listed, but the local node can't get the names of their nodes.
	Hosts []string

	// Unresolved are listed nodes or hosts whose DNS query has failed. A search can't tell that from a name that doesn't exist.
	Unresolved []string

	// Ignored has those of [Waiter.Sighted] that are excluded, or that package form judges.
	Ignored []string
}

// A Node is a listed node that the local node isn't connected to. The zero value stands for one that it doesn't know.
type Node struct {
	IsNamed bool // a strategy lists it by name or pattern, and not just because of its host or a heartbeat

	// These fields describe the last dial.
	IsUndialed     bool // it began before the booting node connected
	HasRefused     bool // the node has responded. A timeout or a hangup proves nothing, because a proxy may have accepted the dial.
	IsIncompatible bool // it would have failed for any node with the local node's cookie and kind of name
}

// A Verdict is the result of [Waiter.Judge].
type Verdict struct {
	IsFirst bool

	// Holdups are the nodes that are running, or may be. If there are none, the node waits for discovery or for its search.
	Holdups []string

	// At most one of these requests is set. Report its result before the next one can follow.
	Search     Search   // see Waiter.Searched
	Handshakes []string // the strangers to try; see Waiter.Tried
}

// A Waiter is the state of one booting node, for as long as it is connected to the local node.
type Waiter struct {
	Name string

	isBusy bool      // a request is in progress. A search must not overlap a handshake, because it omits connected nodes.
	doneAt time.Time // when the last request ended

	search     Search // the last one that has succeeded
	searchedAt time.Time
	sightings  []Sighting
	hasFailed  bool // the last request has failed

	// accepts has the result of each stranger's handshake. None is repeated, because a rejection leaves an error in the stranger's
	// log, and a success gets in the way of a join.
	accepts map[string]bool

	judgedAt time.Time
	isFirst  bool
	objects  bool
}

// Judge decides whether the node is first, and returns the next request.
func (w *Waiter) Judge(e Evidence, now time.Time) Verdict {
	needed := searchFor(e)
	found, untried := w.doubtsFromSearch(e, needed)
	isCovered := w.search.covers(needed)
	isCurrent := len(needed) == 0 || isCovered && now.Sub(w.searchedAt) < resultsLast

	holdups := append(w.doubtsFromDials(e), found...)
	slices.Sort(holdups)
	v := Verdict{IsFirst: e.IsDiscovered && isCurrent && len(holdups) == 0, Holdups: slices.Compact(holdups)}
	w.judgedAt = now
	w.isFirst = v.IsFirst
	w.objects = len(found) > 0 || !isCovered && !w.hasFailed

	if w.isBusy || len(needed) == 0 {
		return v
	}
	isDue := now.Sub(w.doneAt) >= searchEvery
	switch {
	case w.hasFailed && !isDue:
		// Pause before the next try.
	case !isCovered:
		v.Search = needed
	case len(untried) > 0 && !w.doneAt.After(w.searchedAt): // a search follows each handshake, in case the stranger has stopped
		v.Handshakes = untried
	case isDue: // also during slow dials and polls, so that the search is current when they end
		v.Search = needed
	}
	w.isBusy = v.Search != nil || v.Handshakes != nil
	return v
}

// doubtsFromDials returns the nodes that the local node has found running, or can't tell about.
func (w *Waiter) doubtsFromDials(e Evidence) []string {
	doubts := slices.Clone(e.Unresolved)
	for name, n := range e.Missing {
		if n.IsUndialed || n.HasRefused && !w.isStranger(name, n) {
			doubts = append(doubts, name)
		}
	}
	return doubts
}

// doubtsFromSearch returns the nodes that count among those that the search has found, and the strangers among them that a
// handshake could rule out.
func (w *Waiter) doubtsFromSearch(e Evidence, needed Search) (doubts, untried []string) {
	for _, s := range w.sightings {
		if !needed.includes(s.Name) || slices.Contains(e.Ignored, s.Name) {
			continue
		}
		n := e.Missing[s.Name]
		if !w.isStranger(s.Name, n) {
			doubts = append(doubts, s.Name)
			continue
		}
		if !s.PortResponds || n.IsIncompatible && !s.HasOtherCookie {
			continue
		}
		accepts, isTried := w.accepts[s.Name]
		if accepts || !isTried {
			doubts = append(doubts, s.Name)
		}
		if !isTried && !n.IsUndialed { // the dial may show that no handshake is needed
			untried = append(untried, s.Name)
		}
	}
	return doubts, untried
}

func (w *Waiter) isStranger(name string, n Node) bool {
	own, _, _ := strings.Cut(w.Name, "@")
	return !n.IsNamed && !strings.HasPrefix(name, own+"@")
}

// Searched records the result of Verdict.Search. It reports whether err begins a series of failures.
func (w *Waiter) Searched(q Search, sightings []Sighting, err error, now time.Time) (isNewFailure bool) {
	if err == nil {
		w.search, w.sightings, w.searchedAt = q, sightings, now
	}
	return w.finish(err, now)
}

// Tried records the result of Verdict.Handshakes: whether each stranger has accepted, if it has responded in time. It reports
// whether err begins a series of failures.
func (w *Waiter) Tried(accepts map[string]bool, err error, now time.Time) (isNewFailure bool) {
	if w.accepts == nil {
		w.accepts = make(map[string]bool)
	}
	maps.Copy(w.accepts, accepts)
	return w.finish(err, now)
}

func (w *Waiter) finish(err error, now time.Time) (isNewFailure bool) {
	isNewFailure = err != nil && !w.hasFailed
	w.isBusy = false
	w.doneAt = now
	w.hasFailed = err != nil
	return isNewFailure
}

// Sighted returns the nodes that the last search has found running.
func (w *Waiter) Sighted() []string {
	var names []string
	for _, s := range w.sightings {
		names = append(names, s.Name)
	}
	return names
}

// Objects reports whether this node keeps the other nodes of its group from being first, because its search has found a node or is
// still to come. They may have no route to that node, but this one would follow them into a second cluster. w may be nil.
func (w *Waiter) Objects(now time.Time) bool {
	return w != nil && w.objects && now.Sub(w.judgedAt) < resultsLast
}

// UnsureUntil returns until when the last verdict says that there may be a cluster which the local node can't see. It returns zero if
// the node is first, or w is nil.
func (w *Waiter) UnsureUntil() time.Time {
	if w == nil || w.isFirst || w.judgedAt.IsZero() {
		return time.Time{}
	}
	return w.judgedAt.Add(resultsLast)
}
