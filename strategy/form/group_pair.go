package form

import (
	"slices"
	"time"

	"gonode/internal/util/bitset"
)

// groupPair tracks two groups that aren't connected to each other. It is keyed by each group's first node (group.first).
// If the groups join or a first node changes, the groupPair is no longer looked up, and forgetGroupPairs removes it.
type groupPair struct {
	groups   [2]*node // group.first of each group
	shared   string   // the first topology that has members in both groups; may be empty
	state    pairState
	retry    retry // used in state pairSplit
	compared time.Time
	tried    Pair // the last pair of nodes that failed to connect, and why; initially zero
	failures int  // consecutive failed attempts; see partitionAttempts
	sizes    [2]int
	reported bool

	disturbed string // like failedPair.disturbed, for state pairSplit

	joins  int       // number of joins since either group's first node last came up
	joined time.Time // time of the last join

	harmless bitset.Set // nodes that both groups are connected to, but that don't prevent a join
	same     bitset.Set // nodes that only one group is connected to, and that passed the check for a name conflict
	conflict nameConflict
}

// partitionAttempts is the number of attempts that must fail before a partition is reported. Each attempt uses a random
// pair of nodes, so if only a few pairs are blocked, one of the attempts is likely to succeed.
const partitionAttempts = 3

type pairState int

const (
	pairUnknown pairState = iota
	pairSplit             // the groups seem unable to reach each other, so only one pair of nodes is tried at a time
	pairReached           // one pair of nodes has passed an attempt, so all pairs are probed
	pairPartial           // some probes have succeeded, so a failure concerns only its own pair
)

// keyOf returns the key of two groups in Rules.groupPairs.
func keyOf(smaller, larger *group) [2]string { return [2]string{larger.first.Name, smaller.first.Name} }

// nextJoin returns the earliest time at which the groups may be joined. The delay doubles each time they split again.
func (x *groupPair) nextJoin() time.Time {
	if x.joins == 0 {
		return time.Time{}
	}
	return x.joined.Add(min(firstWait<<min(x.joins, 10), maxWait))
}

// recordJoin counts a join of the groups.
func (x *groupPair) recordJoin(now time.Time) {
	x.joins++
	x.joined = now
	x.reset()
}

// reset discards what kept the groups apart.
func (x *groupPair) reset() {
	x.state = pairUnknown
	x.retry = retry{}
	x.same = nil
	x.disturbed = ""
}

// topology returns the topology under which the groups are reported. It returns "" once the smaller group's first node is
// no longer listed, because a groupPair outlives its nodes.
func (x *groupPair) topology() string {
	if x.groups[0].Topology == "" {
		return ""
	}
	return x.shared
}

// isPartition reports whether enough attempts have failed to report the groups as a partition. That remains true while
// the groups are probed after the network has recovered, which can take many seconds.
func (x *groupPair) isPartition() bool {
	return x.state != pairUnknown && x.failures >= partitionAttempts && x.tried.Node != ""
}

// groupPairOf returns the groupPair for g and h, creating it if necessary. h must be at least as large as g.
func (rules *Rules) groupPairOf(g, h *group, now time.Time) *groupPair {
	key := keyOf(g, h)
	x := rules.groupPairs[key]
	if x == nil {
		x = &groupPair{groups: [2]*node{g.first, h.first}}
		if before := rules.groupPairs[keyOf(h, g)]; before != nil { // g used to be the larger group
			x.retry.since = before.retry.since
		}
		rules.groupPairs[key] = x
	}
	x.compared = now
	x.shared = sharedTopology(g, h)
	if x.joined.Before(latest(g.first.Up, h.first.Up)) {
		x.joins = 0 // one of the first nodes has reconnected since the last join, so reset the backoff
	}
	return x
}

// resetHealed resets the group pairs that have become one cluster under another key, or without the rules. Otherwise, their
// next partition would be taken for the outcome of the last probes.
func (rules *Rules) resetHealed(groups []*group) {
	for _, x := range rules.groupPairs {
		if x.state == pairUnknown {
			continue
		}
		if g := groupWith(x.groups[0], groups); g != nil && g.missingPair == nil && g.members.Has(x.groups[1].id) {
			x.reset()
		}
	}
}

// forgetGroupPairs removes the group pairs that haven't been used for a minute, and updates rules.splits.
func (rules *Rules) forgetGroupPairs(now time.Time) {
	rules.splits = 0
	for key, x := range rules.groupPairs {
		if now.Sub(x.compared) > time.Minute {
			delete(rules.groupPairs, key)
		} else if x.state == pairSplit {
			rules.splits++
		}
	}
}

// removeFromGroupPairs deletes every reference to n from the group pairs.
func (rules *Rules) removeFromGroupPairs(n *node) {
	for key, x := range rules.groupPairs {
		x.harmless.Remove(n.id)
		x.same.Remove(n.id)
		if x.conflict.involves(n) {
			x.conflict = nameConflict{}
		}
		if slices.Contains(x.groups[:], n) {
			delete(rules.groupPairs, key)
		}
	}
}

// split puts x in state pairSplit, which assumes that no node in g can connect to a node in h.
func (rules *Rules) split(x *groupPair, g, h *group, now time.Time) {
	if x.state == pairReached {
		x.retry.refuse(now)
	}
	if x.retry.since.IsZero() {
		x.retry.since = now
	}
	x.state = pairSplit
	x.retry.met = rules.haveMet(g, h)
	x.retry.next = now
	if x.retry.refused {
		x.retry.next = now.Add(rules.wait(x.retry, now))
	}
	x.reported = false
	x.failures = 0
	if rules.allFail(g, h) {
		x.failures = partitionAttempts
	}
	for _, f := range rules.failedBetween(g, h) { // report one partition instead of each pair
		if f.reason != "" {
			x.tried = Pair{f.a.Name, f.b.Name, f.reason}
		}
		rules.forgetFailure(f.a, f.b)
	}
}

// tryOnePair tests whether a random node in one group can reach a random node in the other, if an attempt is due.
func (rules *Rules) tryOnePair(x *groupPair, g, h *group, o *Orders) verdict {
	if sizes := [2]int{g.size, h.size}; sizes != x.sizes { // a group has changed, so an attempt may succeed now
		if x.sizes != [2]int{} && !x.retry.refused {
			x.failures = 0
			x.retry.next = o.now
		}
		x.sizes = sizes
	}
	if !o.due(x.retry.next) {
		return blocked
	}
	from := rules.pick(g.members)
	to := rules.pick(h.members)
	if rules.random() < 0.5 {
		from, to = to, from
	}
	if from.busy.Has(to.id) {
		o.wakeAt(o.now.Add(fastRetryWait))
		return blocked
	}
	kind := Reach
	if x.retry.refused {
		kind = Probe
	}
	rules.try(&x.retry, Request{Kind: kind, groups: x}, from, to, o)
	return blocked
}

// pick returns a random node from s.
func (rules *Rules) pick(s bitset.Set) *node {
	i := int(rules.random() * float64(s.Len()))
	for id := range s.All() {
		if i == 0 {
			return rules.ids[id]
		}
		i--
	}
	return nil
}

// triedOnePair handles the result of an attempt to reach one node of another group.
func (rules *Rules) triedOnePair(q Request, to *node, a Answer, now time.Time) {
	x := q.groups
	if x.state != pairSplit {
		return
	}
	from := rules.nodes[q.From]
	if !slices.Contains(a.Reached, to.Name) {
		x.tried = Pair{from.Name, to.Name, failureReason(from, to, a.Reason)}
		x.failures++
		return
	}
	if q.Kind == Probe {
		rules.handleProbeResult(q, to, a, nil, now)
	}
	x.state = pairReached
	for _, other := range rules.groupPairs { // the network may have recovered, so retry other split groups now
		if other.state == pairSplit && !other.retry.refused {
			other.retry.next = now
		}
	}
}
