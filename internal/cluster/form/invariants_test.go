package form

import (
	"fmt"
	"reflect"
	"slices"

	"gonode/internal/util/bitset"
)

// requested identifies the requests of one type that a Go node has sent about two nodes.
type requested struct {
	rules    *Rules
	kind     reflect.Type
	from, to string
}

// count adds to the number of requests in progress for each pair that q occupies.
func (w *world) count(rules *Rules, q Request, change int) {
	add := func(from string, to ...string) {
		for _, name := range to {
			w.inProgress[requested{rules, reflect.TypeOf(q), from, name}] += change
		}
	}
	switch q := q.(type) {
	case *Probe:
		add(q.From, q.To...)
	case *Connect:
		add(q.From, q.To...)
	case *Identify:
		add(q.From, q.To)
	case *Replace:
		add(q.From, q.To)
	}
}

// checkReplacements panics if the requests of a tick give global the chance to use a hidden connection between non-strict nodes. No
// Replace may be in progress between groups that are being joined.
func (w *world) checkReplacements(rules *Rules, requests []Request) {
	if !slices.ContainsFunc(requests, func(q Request) bool { _, ok := q.(*Connect); return ok }) {
		return
	}
	for _, g := range rules.groups() { // these include the new connections, whereas groupID doesn't
		for i := range g.members.All() {
			for j := range g.members.All() {
				a, b := rules.ids[i], rules.ids[j]
				isLeftOut := a.groupID < b.groupID && !a.joining.Has(j) // connect.erl itself waits for the hidden connections of its pairs
				if !g.strict && isLeftOut && w.isRequested[*Replace](rules, a, b) {
					panic(fmt.Sprintf("at %v: the groups of %s and %s are joined during a Replace", w.now, a.Name, b.Name))
				}
			}
		}
	}
}

// isRequested reports whether a request of type Q is in progress for two nodes.
func (w *world) isRequested[Q Request](rules *Rules, a, b *node) bool {
	kind := reflect.TypeFor[Q]()
	return w.inProgress[requested{rules, kind, a.Name, b.Name}]+w.inProgress[requested{rules, kind, b.Name, a.Name}] > 0
}

// isOccupied reports whether any request occupies two nodes.
func (w *world) isOccupied(rules *Rules, a, b *node) bool {
	return w.isRequested[*Probe](rules, a, b) || w.isRequested[*Connect](rules, a, b) ||
		w.isRequested[*Identify](rules, a, b) || w.isRequested[*Replace](rules, a, b)
}

// checkInvariants panics unless the statements at peerSets hold. In a large cluster, each tick checks another node, because all
// of them would take too long.
func (w *world) checkInvariants(rules *Rules) {
	nodes := rules.ids
	if len(nodes) > 12 {
		i := w.ticks % len(nodes)
		nodes = nodes[i : i+1]
	}
	for _, n := range nodes {
		if n == nil {
			continue
		}
		if broken := w.brokenInvariant(rules, n); broken != "" {
			panic(fmt.Sprintf("%s at %v: %s", n.Name, w.now, broken))
		}
	}
}

// brokenInvariant describes the first invariant that doesn't hold for one of a's pairs, or returns "".
func (w *world) brokenInvariant(rules *Rules, a *node) string {
	inRound, inLinks := rules.queuedPeers(a)
	for id, b := range rules.ids {
		if b == nil || b == a {
			for _, set := range []bitset.Set{a.sees, a.seenBy, a.met, a.reaches, a.connectable, a.busy, a.joining, a.failed, a.doubted} {
				if set.Has(id) {
					return "a set contains the node itself, or a removed one"
				}
			}
			continue
		}
		for _, set := range []symmetricSet{metSet, connectableSet, busySet, joiningSet, failedSet, doubtedSet} {
			if set(a).Has(id) != set(b).Has(a.id) {
				return "a set isn't symmetric for " + b.Name
			}
		}
		switch {
		case a.sees.Has(id) != b.seenBy.Has(a.id):
			return "sees and seenBy differ for " + b.Name
		case a.connectable.Has(id) != (a.reaches.Has(id) || b.reaches.Has(a.id)):
			return "connectable and reaches differ for " + b.Name
		case a.connectable.Has(id) && !inRound.Has(id):
			return "no round has the result for " + b.Name
		case a.failed.Has(id) != (rules.failed[pairOf(a, b)] != nil):
			return "failed and Rules.failed differ for " + b.Name
		case a.busy.Has(id) && !w.isOccupied(rules, a, b):
			return "no request keeps it busy with " + b.Name
		case a.joining.Has(id) && !w.isRequested[*Connect](rules, a, b) && !inLinks.Has(id):
			return "nothing will end its join with " + b.Name
		}
	}
	return ""
}

// queuedPeers returns the peers with which n has a result in a round, and those with which it is in Rules.links.
func (rules *Rules) queuedPeers(n *node) (inRound, inLinks bitset.Set) {
	add := func(set *bitset.Set, p nodePair) {
		if p.involves(n) {
			set.Add(p.a.id)
			set.Add(p.b.id)
		}
	}
	for _, r := range rules.rounds {
		for _, result := range r.results {
			add(&inRound, result)
		}
	}
	for _, link := range rules.links {
		add(&inLinks, link.nodePair)
	}
	return inRound, inLinks
}
