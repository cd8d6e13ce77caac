package form

import (
	"fmt"
	"slices"

	"gonode/internal/util/bitset"
)

// requested identifies the requests of one kind that a Go node has sent about two nodes.
type requested struct {
	rules    *Rules
	kind     Kind
	from, to string
}

// count adds to the number of requests in progress for each pair in q.
func (w *world) count(rules *Rules, q Request, change int) {
	for _, to := range q.To {
		w.inProgress[requested{rules, q.Kind, q.From, to}] += change
	}
}

// checkVisits panics if the requests of a tick give global the chance to use a hidden connection between lenient nodes. No
// Visit may be in progress between groups that are being joined.
func (w *world) checkVisits(rules *Rules, requests []Request) {
	if !slices.ContainsFunc(requests, func(q Request) bool { return q.Kind == Connect }) {
		return
	}
	for _, g := range rules.groups() { // these include the new connections, whereas groupID doesn't
		for i := range g.members.All() {
			for j := range g.members.All() {
				a, b := rules.ids[i], rules.ids[j]
				isLeftOut := a.groupID < b.groupID && !a.joining.Has(j) // connect.erl itself waits for the visits of its pairs
				if !g.strict && isLeftOut && w.isRequested(rules, a, b, Visit) {
					panic(fmt.Sprintf("at %v: the groups of %s and %s are joined during a visit", w.now, a.Name, b.Name))
				}
			}
		}
	}
}

func (w *world) isRequested(rules *Rules, a, b *node, kinds ...Kind) bool {
	return slices.ContainsFunc(kinds, func(kind Kind) bool {
		return w.inProgress[requested{rules, kind, a.Name, b.Name}]+w.inProgress[requested{rules, kind, b.Name, a.Name}] > 0
	})
}

// checkInvariants panics unless the statements at peerSets hold. In a large cluster, each tick checks another node, because all
// of them would take too long.
func (w *world) checkInvariants(rules *Rules) {
	nodes := rules.ids
	if len(nodes) > 12 {
		i := w.seq % len(nodes)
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
			for _, set := range []bitset.Set{a.sees, a.seenBy, a.met, a.reaches, a.connectable, a.busy, a.joining, a.failed} {
				if set.Has(id) {
					return "a set contains the node itself, or a removed one"
				}
			}
			continue
		}
		for _, set := range []symmetricSet{metSet, connectableSet, busySet, joiningSet, failedSet} {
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
		case a.busy.Has(id) && !w.isRequested(rules, a, b, Probe, Connect, Identify, Visit):
			return "no request keeps it busy with " + b.Name
		case a.joining.Has(id) && !w.isRequested(rules, a, b, Connect) && !inLinks.Has(id):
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
