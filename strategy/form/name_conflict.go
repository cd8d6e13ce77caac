package form

import (
	"cmp"
	"time"

	"gonode/internal/util/bitset"
)

// nameConflict is the state of a check for whether one name refers to different nodes in two groups. That happens if
// two machines have the same host name, or if a machine was lost and its node restarted elsewhere before the others
// noticed. Joining two clusters that contain different nodes with the same name breaks both.
type nameConflict struct {
	node  *node
	since time.Time
	next  time.Time   // when to query the groups again
	sides [2]identity // one for each group
	moved bitset.Set  // the predecessor's peers that no longer reach it, but do reach the port of its successor
}

// identity records which node the name being checked refers to in one group.
type identity struct {
	asked *node // the group member that was queried
	id    int64 // View.ID of the named node; 0 if it didn't respond
	known bool
}

// predecessor is an earlier node with the same name, which the local node lost because its host was unreachable.
type predecessor struct {
	id    int64      // its View.ID
	peers bitset.Set // the nodes that are still connected to it
}

// isReplaced reports whether only one of two groups got a response under the predecessor's name, and from another node,
// although some nodes are still connected to the predecessor. a and b are the identities that the groups have reported.
func (p predecessor) isReplaced(a, b int64) bool {
	return !p.peers.Empty() && a != b && cmp.Or(a, b) != p.id
}

// HostTimedOut reports that the host of a connected node has become unreachable, which lets another node with that name take
// its place. Call it before the Update that shows the node as disconnected.
func (rules *Rules) HostTimedOut(name string) {
	if n := rules.nodes[name]; n != nil {
		n.predecessor = predecessor{id: n.view.ID, peers: n.seenBy.And(n.sees)}
	}
}

// stalePeers returns the nodes that are still connected to n's predecessor, once n is known to be another node.
func (n *node) stalePeers() bitset.Set {
	if !n.isMember() || n.view.ID == n.predecessor.id {
		return nil
	}
	return n.predecessor.peers
}

func (d *nameConflict) involves(n *node) bool {
	return d.node == n || d.sides[0].asked == n || d.sides[1].asked == n
}

// identified records the identity that a queried node returned.
func (d *nameConflict) identified(asked *node, a Answer) {
	// On OTP 23, a handshake doesn't replace a stale connection, but stalls until that has timed out.
	if len(a.Reached) > 0 && asked.view.Release >= 25 {
		d.moved.Add(asked.id)
	}
	for i := range d.sides {
		if s := &d.sides[i]; s.asked == asked {
			s.id = a.ID
			s.known = true
		}
	}
}

// compareNames finds one-sided connections: a node in group g reports a connection to a node in another group, but that
// node doesn't report it. g may really be connected to a different node with the same name, and a node that joins g would
// then connect to the wrong one. So g can't be joined until both sides agree.
func (rules *Rules) compareNames(groups []*group, o *Orders) {
	groupIndex := make([]int, len(rules.ids)) // for each node ID, the index of its group plus one
	for i, g := range groups {
		for id := range g.members.All() {
			groupIndex[id] = i + 1
		}
	}
	for i, g := range groups {
		for id := range g.outsiders().All() {
			j := groupIndex[id] - 1
			if j < 0 {
				continue
			}
			g.disputed = rules.ids[id]
			larger := groups[min(i, j)]
			smaller := groups[max(i, j)]
			x := rules.groupPairOf(smaller, larger, o.now)
			if shared := smaller.all.And(larger.all).Without(x.harmless); !shared.Empty() {
				rules.checkNameConflict(x, smaller, larger, shared, o)
			}
		}
	}
}

// compareOutsiders checks for name conflicts among the non-members that only one of g and h is connected to. The other group
// must reach the same node under that name. Nodes that have reported their own view are skipped; see compareNames.
func (rules *Rules) compareOutsiders(x *groupPair, g, h *group, o *Orders) verdict {
	var withoutView bitset.Set
	outsiders := g.all.Or(h.all).Without(g.members).Without(h.members)
	for id := range outsiders.Without(x.same).Without(x.harmless).All() {
		if n := rules.ids[id]; !n.hasView && !n.notErlang {
			withoutView.Add(id)
		}
	}
	if withoutView.Empty() {
		return ready
	}
	return rules.checkNameConflict(x, g, h, withoutView, o)
}

// checkNameConflict picks one of the given names, and checks whether it refers to the same node in g and in h.
func (rules *Rules) checkNameConflict(x *groupPair, g, h *group, names bitset.Set, o *Orders) verdict {
	d := &x.conflict
	if d.node == nil || !names.Has(d.node.id) {
		*d = newNameConflict(rules.first(names), g, h, o.now)
	}
	if !o.due(d.next) || d.node.busy.Overlaps(d.node.stalePeers()) {
		return pending
	}
	rules.identify(x, g, &d.sides[0], o)
	rules.identify(x, h, &d.sides[1], o)
	if d.sides[0].known && d.sides[1].known {
		rules.resolveNameConflict(x, g, h, o)
	}
	return pending
}

func newNameConflict(n *node, g, h *group, now time.Time) nameConflict {
	start := now
	if !g.all.Has(n.id) || !h.all.Has(n.id) {
		// Only one group is connected to the node, so give the local node time to connect to it first.
		start = latest(g.first.Up, h.first.Up)
	}
	return nameConflict{node: n, since: now, next: start.Add(conflictDelay)}
}

// identify finds out which node the name in x.conflict refers to in group g, and stores the result in s.
func (rules *Rules) identify(x *groupPair, g *group, s *identity, o *Orders) {
	n := x.conflict.node
	if s.known {
		return
	}
	if g.members.Has(n.id) {
		s.id = n.view.ID
		s.known = true
		return
	}
	if s.asked != nil && g.members.Has(s.asked.id) { // the request is in progress
		return
	}
	if stalePeers := n.stalePeers().And(g.members); !stalePeers.Empty() {
		s.asked = rules.first(stalePeers)
		for id := range stalePeers.All() {
			rules.ask(o, Request{Kind: Identify, groups: x, orReach: true}, rules.ids[id], n)
		}
		return
	}
	kind := Identify
	s.asked = rules.first(g.members.And(n.seenBy))
	if s.asked == nil { // no member is connected to n (see compareOutsiders), so one has to connect briefly
		kind = Visit
		s.asked = rules.first(g.members)
	}
	rules.ask(o, Request{Kind: kind, groups: x}, s.asked, n)
}

// resolveNameConflict compares the identities that the two groups have reported.
func (rules *Rules) resolveNameConflict(x *groupPair, g, h *group, o *Orders) {
	d := &x.conflict
	n := d.node
	wait := firstWait
	a, b := d.sides[0].id, d.sides[1].id
	isShared := g.all.Has(n.id) && h.all.Has(n.id)
	isOutsider := !g.members.Has(n.id) && !h.members.Has(n.id)
	stalePeers := n.stalePeers().And(g.members.Or(h.members))
	switch {
	case a != 0 && b != 0 && a != b:
		n.predecessor = predecessor{} // it is alive, so a later pause must not cost it its place
		rules.reportDuplicateName(n, d, o.now)
		wait = min(max(o.now.Sub(d.since), firstWait), maxWait)
	case a == b && !isShared: // only one group is connected to n
		x.same.Add(n.id)
		wait = 0
	case isOutsider && n.predecessor.isReplaced(a, b):
		// The join would make global connect the new node to members that haven't lost the earlier one. So wait until they
		// have, or until the new node is a member and can take its place.
	case isOutsider: // n needn't prevent the join
		x.harmless.Add(n.id)
		wait = 0
	case a == b: // n is connected to both groups, but its view is outdated, so request a new one
		n.view.Version = 0
		n.watching = false
	case !stalePeers.Empty() && stalePeers.Without(d.moved).Empty():
		// Nobody reaches the earlier node, and no member would dial its address again. A handshake with the new node replaces the
		// stale connections all at once. If they timed out one by one, a member could reconnect too early, which blocks global.
		rules.probeUnknown(n, stalePeers, o)
	default:
		// One group is still connected to an earlier node with n's name, whose machine failed. When that connection times
		// out, global makes all nodes disconnect from any node with that name, so the new node must not join until then.
	}
	*d = nameConflict{node: n, since: d.since, next: o.now.Add(wait)}
	o.wakeAt(d.next)
}
