package form

import (
	"cmp"
	"slices"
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

	reported bool // the name was reported as a duplicate, and the groups haven't been joined since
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
		if n.isSilent { // it has no view
			n.predecessor.peers = slices.Clone(n.seenBy)
		}
	}
}

// stalePeers returns the nodes that are still connected to n's predecessor, once n is known to be another node.
func (n *node) stalePeers() bitset.Set {
	if !n.isMember() || n.view.ID == n.predecessor.id {
		return nil
	}
	return n.predecessor.peers
}

func (conflict *nameConflict) involves(n *node) bool {
	return conflict.node == n || conflict.sides[0].asked == n || conflict.sides[1].asked == n
}

// identified records the identity that a queried node returned.
func (conflict *nameConflict) identified(asked *node, a Answer) {
	// On OTP 23, a handshake doesn't replace a stale connection, but stalls until that has timed out.
	if len(a.Reached) > 0 && asked.view.Release >= 25 {
		conflict.moved.Add(asked.id)
	}
	for i := range conflict.sides {
		if s := &conflict.sides[i]; s.asked == asked {
			s.id = a.ID
			s.known = true
		}
	}
}

// compareNames finds one-sided connections: a node in group g reports a connection to a node in another group, but that
// node doesn't report it. g may really be connected to a different node with the same name, and a node that joins g would
// then connect to the wrong one. So g can't be joined until both sides agree.
func (rules *Rules) compareNames(groups []*group, orders *Orders) {
	groupIndex := make([]int, len(rules.ids)) // for each node ID, the index of its group plus one
	for i, g := range groups {
		for id := range g.members.All() {
			groupIndex[id] = i + 1
		}
	}
	for i, g := range groups {
		for id := range g.nonMembers().All() {
			j := groupIndex[id] - 1
			if j < 0 {
				continue
			}
			g.disputed = rules.ids[id]
			larger := groups[min(i, j)]
			smaller := groups[max(i, j)]
			relation := rules.groupPairOf(smaller, larger, orders.now)
			if shared := smaller.all.And(larger.all).Without(relation.harmless); !shared.Empty() {
				rules.checkNameConflict(relation, smaller, larger, shared, orders)
			}
		}
	}
}

// checkNameConflict picks one of the given names, which both groups have, and checks whether it refers to the same node in both.
func (rules *Rules) checkNameConflict(relation *groupPair, smaller, larger *group, names bitset.Set, orders *Orders) verdict {
	conflict := &relation.conflict
	if conflict.node == nil || !names.Has(conflict.node.id) {
		*conflict = nameConflict{node: rules.first(names), since: orders.now, next: orders.now.Add(conflictDelay)}
	}
	if !orders.due(conflict.next) || conflict.node.busy.Overlaps(conflict.node.stalePeers()) {
		return pending
	}
	rules.identify(relation, smaller, &conflict.sides[0], orders)
	rules.identify(relation, larger, &conflict.sides[1], orders)
	if conflict.sides[0].known && conflict.sides[1].known {
		rules.resolveNameConflict(relation, smaller, larger, orders)
	}
	return pending
}

// identify finds out which node the name in relation.conflict refers to in group g, and stores the result in s.
func (rules *Rules) identify(relation *groupPair, g *group, s *identity, orders *Orders) {
	n := relation.conflict.node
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
			occupy(rules.ids[id], n)
			rules.ask(orders, &Identify{From: rules.ids[id].Name, To: n.Name, conflict: &relation.conflict, orCheckPort: true})
		}
		return
	}
	s.asked = rules.first(g.members.And(n.seenBy))
	occupy(s.asked, n)
	rules.ask(orders, &Identify{From: s.asked.Name, To: n.Name, conflict: &relation.conflict})
}

// resolveNameConflict compares the identities that the two groups have reported.
func (rules *Rules) resolveNameConflict(relation *groupPair, smaller, larger *group, orders *Orders) {
	conflict := &relation.conflict
	n := conflict.node
	wait := firstWait
	a, b := conflict.sides[0].id, conflict.sides[1].id
	isNonMember := !smaller.members.Has(n.id) && !larger.members.Has(n.id)
	stalePeers := n.stalePeers().And(smaller.members.Or(larger.members))
	switch {
	case a != 0 && b != 0 && a != b:
		n.predecessor = predecessor{} // it is alive, so a later pause must not cost it its place
		if !conflict.reported {
			conflict.reported = true
			rules.reportDuplicateName(n, orders.now)
		}
		wait = min(max(orders.now.Sub(conflict.since), firstWait), maxWait)
	case isNonMember && n.predecessor.isReplaced(a, b):
		// The join would make global connect the new node to members that haven't lost the earlier one. So wait until they
		// have, or until the new node is a member and can take its place.
	case isNonMember: // n needn't prevent the join
		relation.harmless.Add(n.id)
		wait = 0
	case a == b: // n is connected to both groups, but its view is outdated, so request a new one
		n.view.Version = 0
		n.watching = false
	case !stalePeers.Empty() && stalePeers.Without(conflict.moved).Empty():
		// Nobody reaches the earlier node, and no member would dial its address again. The new node replaces the
		// stale connections all at once. If they timed out one by one, a member could reconnect too early, which blocks global.
		for id := range stalePeers.All() {
			occupy(n, rules.ids[id])
			rules.ask(orders, &Replace{From: n.Name, To: rules.ids[id].Name})
		}
	default:
		// One group is still connected to an earlier node with n's name, whose machine failed. When that connection times
		// out, global makes all nodes disconnect from any node with that name, so the new node must not join until then.
	}
	*conflict = nameConflict{node: n, since: conflict.since, next: orders.now.Add(wait), reported: conflict.reported}
	orders.wakeAt(conflict.next)
}
