package form

import (
	"slices"
	"time"

	"gonode/internal/util/bitset"
)

// This file handles silent nodes: those that are paused, cut off or on a dead host, but that their peers haven't timed out yet. No probe
// of such a node succeeds. If that kept new nodes out, they would take themselves for the first nodes of their cluster.
//
// The rule is that a node is silent from a Ping to which it responds neither directly nor through a member, until it responds
// to either. That holds for any node, whether or not it is listed. A silent node has no view, so it isn't a member, and joins
// leave it out. If it returns, global connects it to the new nodes.

// maxAsked is how many members a Ping asks. One isn't enough, because it may be silent too, or about to stop.
const maxAsked = 3

// silence is what the Pings of a node have shown.
type silence struct {
	isSilent    bool
	port        portState
	isDialDue   bool // see dialReturningNodes
	hasTimedOut bool // since the last Ping, a probe of it has timed out and is being repeated
	isPinging   bool
	nextPing    time.Time
}

// portState tells how the port of a silent node responds to its peers.
type portState int

const (
	portOpen   portState = iota // it has always responded, so only the node's process is paused
	portClosed                  // the node's host is dead or cut off
	portBack                    // it responds again, but TCP hasn't resumed the old connections yet
)

// pingAll finds out whether the suspects are silent, and whether the silent nodes still are.
func (rules *Rules) pingAll(orders *Orders) {
	members := rules.nodesWhere((*node).isMember)
	for _, n := range rules.ids {
		if n == nil || n.isPinging || !n.isSilent && !rules.isSuspect(n, members, orders) {
			continue
		}
		if n.Up.IsZero() && !n.seenBy.Overlaps(members) { // nobody could ask it, and no join depends on it
			continue
		}
		if orders.due(n.nextPing) {
			rules.ping(n, n.seenBy.And(members), orders)
		}
	}
}

// isSuspect reports whether n's silence would explain a timeout or a failed pair, or why it reports a connection that its peer doesn't.
func (rules *Rules) isSuspect(n *node, members bitset.Set, orders *Orders) bool {
	if n.seenBy.Empty() && !n.wasInCluster() { // it keeps no other node out
		return false
	}
	isUnexplained := func(f *failedPair) bool { return !f.bothHaveTried() }
	if n.hasTimedOut || slices.ContainsFunc(rules.failedWith(n, n.failed), isUnexplained) {
		return true
	}
	oneSided := n.sees.Without(n.seenBy).Without(n.joining).And(members)
	return rules.anyNode(oneSided, func(peer *node) bool {
		return orders.due(latest(n.changedAt, peer.changedAt).Add(conflictDelay))
	})
}

// ping requests a Ping of n. It asks random ones among the given peers, preferably those without a failed pair.
func (rules *Rules) ping(n *node, peers bitset.Set, orders *Orders) {
	q := &Ping{To: n.Name, session: n.Up}
	unsuspected := rules.filter(peers, func(peer *node) bool { return peer.failed.Empty() })
	for _, candidates := range []bitset.Set{unsuspected, peers.Without(unsuspected)} {
		for len(q.members) < maxAsked && !candidates.Empty() {
			member := rules.pick(candidates)
			candidates = candidates.Without(bitset.Of(member.id))
			q.members = append(q.members, member.Name)
		}
	}
	n.isPinging = true
	n.hasTimedOut = false
	rules.ask(orders, q)
}

// pinged handles the result of a Ping.
func (rules *Rules) pinged(q *Ping, a Answer, err error, now time.Time) {
	n := rules.nodes[q.To]
	if n == nil || !n.isPinging || !n.Up.Equal(q.session) {
		return
	}
	n.isPinging = false
	n.nextPing = now.Add(firstWait)
	switch {
	case err != nil: // the ping never reached the node, so it says nothing about its silence
	case !a.isSilent:
		rules.endSilence(n, now)
		n.nextPing = now.Add(maxWait)
	default:
		rules.beginSilence(n)
		n.port = n.port.after(len(a.Reached) > 0)
		// If the local node has lost it, that port may be a successor's, which only the local node's next dial can tell.
		n.isDialDue = n.port == portBack && !n.Up.IsZero()
	}
}

// after returns the state that follows a port check.
func (s portState) after(hasResponded bool) portState {
	switch {
	case !hasResponded:
		return portClosed
	case s == portClosed:
		return portBack
	}
	return s
}

// beginSilence discards n's view, which may be out of date. A new Watch returns as soon as the node responds again.
func (rules *Rules) beginSilence(n *node) {
	if n.isSilent {
		return
	}
	n.isSilent = true
	n.port = portOpen
	rules.setSees(n, nil)
	n.hasView = false
	n.view.Version = 0
	n.watching = false
	for id := range n.failed.Or(n.busy).All() { // the other results of these nodes have aged while they waited for n
		rules.forgetProbes(rules.ids[id])
	}
	for id := range n.busy.All() { // its requests won't return in time
		removePair(busySet, n, rules.ids[id])
	}
}

// endSilence is called when n has responded.
func (rules *Rules) endSilence(n *node, now time.Time) {
	if n.isSilent {
		n.silence = silence{nextPing: now.Add(firstWait)} // this discards the result of a Ping that is in progress
	}
}

// dialReturningNodes has the members dial each silent node that they lack, once its host is back. New connections work before the
// old ones resume. If those timed out while global was still waiting to introduce the node, it would lose names.
func (rules *Rules) dialReturningNodes(groups []*group, orders *Orders) {
	for _, g := range groups {
		for id := range g.nonMembers().All() {
			n := rules.ids[id]
			if !n.isDialDue {
				continue
			}
			n.isDialDue = false
			for member := range g.members.Without(n.seenBy).All() {
				rules.ask(orders, &Dial{From: rules.ids[member].Name, To: n.Name})
			}
		}
	}
}

// leftOut returns the silent nodes of g that needn't delay its join with the other group. When such a node returns, global
// disconnects healthy nodes unless it can connect it to that group. So it isn't left out if anything suggests otherwise.
func (rules *Rules) leftOut(g, other *group) bitset.Set {
	if g.noAutoConnect || other.noAutoConnect {
		return nil
	}
	return rules.filter(g.nonMembers(), func(n *node) bool {
		if !n.isSilent || n.view.NoAutoConnect {
			return false
		}
		if n.connectable.Overlaps(other.members) { // it has returned, or another node has taken its name
			return false
		}
		return !rules.anyNode(other.all, func(peer *node) bool { return peer.isMember() && rules.seemsBlocked(peer, n) })
	})
}

// seemsBlocked reports whether something other than silence may keep a member from connecting to a silent node.
func (rules *Rules) seemsBlocked(member, silent *node) bool {
	f := rules.failed[pairOf(member, silent)]
	if f != nil && f.bothHaveTried() {
		return true
	}
	// A port that responds to its peers has to respond to this member too.
	return silent.port != portClosed && (f == nil || !f.startingAt(member).responded)
}

// hasJoinedWithout reports whether n is connected to the peers of a silent node.
func (n *node) hasJoinedWithout(other *node) bool {
	return other.isSilent && n.sees.Overlaps(other.seenBy)
}
