// Package await decides whether a booting node is first, which means that no other listed node is running; see
// gonode_events:await_cluster/1. Package form judges the nodes that the local node is connected to, and this package the rest. It
// does no I/O and reads no clock. Package engine supplies the [Evidence], and package ask runs the requests.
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
	ResultsLast = 5 * time.Second // how long a search or a verdict counts
)

// A Verdict is the result of [Waiter.Judge].
type Verdict struct {
	IsFirst bool

	// BlocksPeers is set if the node's search has found a node or is still to come, so that its peers aren't first either.
	BlocksPeers bool

	// Holdups are the nodes that are running, or may be. If there are none, the node waits for discovery or for its search.
	Holdups []string

	Dials   []string // the nodes that the local node has to dial again
	Request *Request // may be nil; no other follows until its result has been passed to [Waiter.Done]
}

// A Waiter is the state of one booting node, for as long as it is connected to the local node.
type Waiter struct {
	Name string

	// Since is when it connected. Only later polls and dials count, so that of two nodes that boot together, one finds the other.
	Since time.Time

	isBusy bool      // a request is in progress. A search must not overlap a handshake, because it omits connected nodes.
	doneAt time.Time // when the last request ended

	search     Search // the last one that has succeeded
	searchedAt time.Time
	sightings  []Sighting
	hasFailed  bool // the last request has failed

	// accepts has the result of each stranger's handshake. None is repeated, because a rejection leaves an error in the stranger's
	// log, and a success gets in the way of a join.
	accepts map[string]bool
}

// Judge decides whether the node is first, and returns the next requests.
func (w *Waiter) Judge(e Evidence, now time.Time) Verdict {
	needed := searchFor(e)
	found, untried := w.doubtsFromSearch(e, needed)
	isCovered := w.search.covers(needed)
	isCurrent := len(needed) == 0 || isCovered && now.Sub(w.searchedAt) < ResultsLast

	v := Verdict{BlocksPeers: len(found) > 0 || !isCovered && !w.hasFailed, Holdups: found}
	for name, n := range e.missing {
		if w.needsDial(n) {
			v.Dials = append(v.Dials, name)
		}
		if w.needsDial(n) || n.isUnresolved || n.hasRefused && !w.isStranger(name, n) {
			v.Holdups = append(v.Holdups, name)
		}
	}
	slices.Sort(v.Holdups)
	v.Holdups = slices.Compact(v.Holdups)
	v.IsFirst = e.IsDiscovered && isCurrent && len(v.Holdups) == 0

	if w.isBusy || len(needed) == 0 {
		return v
	}
	isDue := now.Sub(w.doneAt) >= searchEvery
	switch {
	case w.hasFailed && !isDue:
		// Pause before the next try.
	case isCovered && len(untried) > 0 && !w.doneAt.After(w.searchedAt): // a search follows each handshake, in case the stranger has stopped
		v.Request = &Request{Handshakes: untried, IsRetry: w.hasFailed}
	case !isCovered, isDue: // also during slow dials and polls, so that the search is current when they end
		v.Request = &Request{Search: needed, IsRetry: w.hasFailed}
	}
	w.isBusy = v.Request != nil
	return v
}

func (w *Waiter) needsDial(n node) bool { return n.dialedAt.Before(w.Since) }

// doubtsFromSearch returns the nodes that count among those that the search has found, and the strangers among them that a
// handshake could rule out.
func (w *Waiter) doubtsFromSearch(e Evidence, needed Search) (doubts, untried []string) {
	for _, s := range w.sightings {
		if !needed.includes(s.Name) || e.ignores(s.Name) {
			continue
		}
		n, isListed := e.missing[s.Name]
		isUndialed := isListed && w.needsDial(n)
		if !w.isStranger(s.Name, n) {
			doubts = append(doubts, s.Name)
			continue
		}
		if !s.PortResponds || !isUndialed && n.isIncompatible && !s.HasOtherCookie {
			continue
		}
		accepts, isTried := w.accepts[s.Name]
		if accepts || !isTried {
			doubts = append(doubts, s.Name)
		}
		if !isTried && !isUndialed { // the dial may show that no handshake is needed
			untried = append(untried, s.Name)
		}
	}
	return doubts, untried
}

func (w *Waiter) isStranger(name string, n node) bool {
	own, _, _ := strings.Cut(w.Name, "@")
	return !n.isNamed && !strings.HasPrefix(name, own+"@")
}

// Done records the result of a verdict's request.
func (w *Waiter) Done(q Request, f Findings, err error, now time.Time) {
	w.isBusy = false
	w.doneAt = now
	w.hasFailed = err != nil
	if q.Search != nil && err == nil {
		w.search, w.sightings, w.searchedAt = q.Search, f.Sightings, now
	}
	if w.accepts == nil {
		w.accepts = make(map[string]bool)
	}
	maps.Copy(w.accepts, f.Accepts)
}
