package form

import "gonode/internal/util/bitset"

// This file handles guests: visible nodes that are connected to a member although no topology lists them, such as remote shells.
// A join has to connect a guest to the other group too, or global disconnects it. But often nobody can dial a guest.
//
// The rule is that if a member can't dial a guest, the guest dials that member. Their pair is then retried and connected like
// a pair of members. The local node can't reach the guest either, so a member of the guest's group relays its requests.

// isGuest reports whether no topology lists n.
func (n *node) isGuest() bool { return n.Topology == "" && !n.Foreign }

// awaitsGuest reports whether one of the two is a guest whose first attempt is still to come or in progress. That attempt is
// likely to succeed, so the pair isn't reported yet, and its groups neither join without it nor join others instead.
func (f *failedPair) awaitsGuest(orders *Orders) bool {
	if f.timedOut {
		return f.a.isGuest() || f.b.isGuest()
	}
	return !orders.due(f.guestDeadline)
}

// relayTo returns the name of one of the members that is connected to n. It returns "" if there is none, or if n isn't a guest.
func (rules *Rules) relayTo(n *node, members bitset.Set) string {
	relay := rules.first(n.seenBy.And(members))
	if !n.isGuest() || relay == nil {
		return ""
	}
	return relay.Name
}

// relayForRetry returns the relay for the next attempt of a failed pair between two groups, or "" if a member has to make it.
func (rules *Rules) relayForRetry(f *failedPair, smaller, larger *group) string {
	// Two outsiders are never probed, and are unlikely to connect if a member can't dial one of them, so the pair has to stay
	// failed. A port check doesn't change that, but shows whether the guest is an Erlang node.
	if !smaller.outsiders().Empty() && !larger.outsiders().Empty() && !f.needsPortCheck() {
		return ""
	}
	return rules.relayTo(f.turn, smaller.members.Or(larger.members))
}

// ignoredGuests returns the guests of g that aren't Erlang nodes, and that a member of the other group has failed to dial. They
// can't be asked to dial, but global ignores them. Only this join leaves them out, because the next node may be able to dial them.
func (rules *Rules) ignoredGuests(g, other *group) bitset.Set {
	return rules.outsidersWhere(g, func(n *node) bool { return n.notErlang && n.failed.Overlaps(other.members) })
}
