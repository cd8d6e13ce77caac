package form

import (
	"slices"
	"time"

	"gonode/internal/util/bitset"
)

// maxWaiting limits how many groups are probed at once, because the number of pairs to probe grows quadratically with the
// number of groups.
const maxWaiting = 64

// verdict is the result of checking whether two groups may be joined.
type verdict int

const (
	ready   verdict = iota // every pair can connect
	pending                // probes are in progress
	blocked                // a pair can't connect, or something else prevents the join
)

// joinAll connects groups of the same topology to each other. It starts with the largest group, and then continues with the
// groups that are left over.
func (r *Rules) joinAll(groups []*group, o *Orders) {
	r.compareNames(groups, o)
	for i, largest := range groups {
		if !largest.taken && r.joinable(largest, o) {
			r.joinGroups(r.choose(largest, groups[i+1:], o), o)
		}
	}
}

// choose returns the groups to join now: largest, and each candidate that can connect to all the nodes chosen before it.
func (r *Rules) choose(largest *group, candidates []*group, o *Orders) []*group {
	chosen := []*group{largest}
	widest := largest // the chosen group that is connected to the topologies of all the others
	var waiting []*group
	for _, g := range candidates {
		if len(waiting) == maxWaiting {
			g.taken = true
			continue
		}
		if g.taken || sharedTopology(g, largest) == "" {
			continue
		}
		if mergesTopologies(g, widest) || !r.joinable(g, o) {
			continue
		}
		result := r.compareAll(g, chosen, o)
		if result == blocked {
			continue
		}
		r.compareAll(g, waiting, o) // start these probes early; the verdict isn't needed yet
		g.taken = true
		if result == pending {
			waiting = append(waiting, g)
			continue
		}
		chosen = append(chosen, g)
		if g.newTo(widest) != nil {
			widest = g
		}
	}
	return chosen
}

// compareAll compares g with each of the others, and returns the worst verdict.
func (r *Rules) compareAll(g *group, others []*group, o *Orders) verdict {
	result := ready
	for _, h := range others {
		result = max(result, r.compare(g, h, o))
	}
	return result
}

// joinable reports whether g may be joined with other groups now.
func (r *Rules) joinable(g *group, o *Orders) bool {
	if g.disputed != nil || !o.due(g.ready) {
		return false
	}
	return !g.mayBeSplitting()
}

// compare reports whether all nodes of two groups can connect to each other, and requests probes for the pairs that
// have no result yet.
func (r *Rules) compare(g, h *group, o *Orders) verdict {
	x := r.groupPairOf(g, h, o.now)
	if !o.due(x.nextJoin()) {
		return blocked // the groups split again after their last join, so back off
	}
	if shared := g.all.And(h.all).Without(x.harmless); !shared.Empty() {
		return r.checkNameConflict(x, g, h, shared, o)
	}
	g = g.without(x.harmless)
	h = h.without(x.harmless)
	result := r.retryAll(g, h, o)
	if r.anyConnectable(g, h) {
		if result == blocked {
			x.state = pairPartial
		}
	} else if r.seemSplit(x, g, h, result) {
		r.split(x, g, h, o.now)
	}
	if x.state == pairSplit {
		return r.tryOnePair(x, g, h, o)
	}
	if result == ready {
		result = r.probeAll(g, h, o)
	}
	if result == ready {
		result = r.compareOutsiders(x, g, h, o)
	}
	return result
}

// seemSplit reports whether a network partition seems to separate two groups that have no successful probe. retried is the
// verdict of retryAll.
func (r *Rules) seemSplit(x *groupPair, g, h *group, retried verdict) bool {
	if x.state == pairUnknown && r.haveMet(g, h) {
		return true
	}
	if retried != blocked || r.anyBusy(g, h) { // a probe may still succeed
		return false
	}
	return x.state != pairPartial || r.allFail(g, h)
}

// without returns g with the given nodes removed from g.all. It doesn't modify g.
func (g *group) without(harmless bitset.Set) *group {
	if !g.all.Overlaps(harmless) {
		return g
	}
	c := *g
	c.all = g.all.Without(harmless)
	return &c
}

// failedBetween returns the failed pairs between two groups, in a fixed order.
func (r *Rules) failedBetween(g, h *group) []*failedPair {
	var all []*failedPair
	for id := range g.all.All() {
		all = append(all, r.failedWith(r.ids[id], h.all)...)
	}
	return all
}

// failedWith returns the failed pairs between n and the given nodes, in a fixed order.
func (r *Rules) failedWith(n *node, others bitset.Set) []*failedPair {
	if !n.failed.Overlaps(others) { // the usual case, which needs no allocation
		return nil
	}
	var all []*failedPair
	for id := range n.failed.And(others).All() {
		all = append(all, r.failed[pairOf(n, r.ids[id])])
	}
	return all
}

// retryAll retries the failed pairs between two groups. If either group is strict, any failed pair blocks the join until
// a probe of that pair succeeds. Otherwise, the groups can be joined, and the failed pairs stay unconnected.
func (r *Rules) retryAll(g, h *group, o *Orders) verdict {
	failed := r.failedBetween(g, h)
	for _, f := range failed {
		r.retry(f, o)
	}
	if len(failed) == 0 {
		return ready
	}
	if g.strict || h.strict {
		return blocked
	}
	return ready
}

// allFail reports whether every pair of nodes between g and h has failed to connect. A pair without a member doesn't
// count, because it can't be probed.
func (r *Rules) allFail(g, h *group) bool {
	outsiders := g.outsiders().Len()
	return len(r.failedBetween(g, h)) >= g.size*h.all.Len()+outsiders*h.size
}

func (r *Rules) anyConnectable(g, h *group) bool {
	return r.any(g, func(n *node) bool { return n.connectable.Overlaps(h.all) })
}

func (r *Rules) anyBusy(g, h *group) bool {
	return r.any(g, func(n *node) bool { return n.busy.Overlaps(h.all) })
}

func (r *Rules) haveMet(g, h *group) bool {
	return r.any(g, func(n *node) bool { return n.met.Overlaps(h.members) })
}

func (r *Rules) any(g *group, f func(*node) bool) bool {
	for id := range g.all.All() {
		if f(r.ids[id]) {
			return true
		}
	}
	return false
}

// probeAll probes the pairs that have no result yet. Each member of g probes h's members and their peers, and each member
// of h probes the peers of g that aren't members of g.
func (r *Rules) probeAll(g, h *group, o *Orders) verdict {
	result := ready
	for id := range g.members.All() {
		result = max(result, r.probeUnknown(r.ids[id], h.all, o))
	}
	if outsiders := g.outsiders(); !outsiders.Empty() {
		for id := range h.members.All() {
			result = max(result, r.probeUnknown(r.ids[id], outsiders, o))
		}
	}
	return result
}

// probeUnknown asks n to probe the given nodes that have no result yet. It returns pending if there are any.
func (r *Rules) probeUnknown(n *node, to bitset.Set, o *Orders) verdict {
	result := ready
	var unknown []*node
	for id := range to.Without(n.connectable).All() {
		if n.failed.Has(id) { // retryAll handles failed pairs
			continue
		}
		result = pending
		if !n.busy.Has(id) {
			unknown = append(unknown, r.ids[id])
		}
	}
	if len(unknown) > 0 && r.mayProbe(o, len(unknown)) {
		r.ask(o, Request{Kind: Probe}, n, unknown...)
	}
	return result
}

func (r *Rules) recordConnectable(n, m *node, now time.Time) {
	r.forgetFailure(n, m)
	n.connectable.Add(m.id)
	m.connectable.Add(n.id)
	n.reaches.Add(m.id)
	r.probeResults = append(r.probeResults, expiry{n, m, now})
}

// probed handles the result of a probe for one target node. If that node is in neither a.Reached nor a.Failed, the
// probe ran out of time.
func (r *Rules) probed(q Request, to *node, a Answer, err error, now time.Time) {
	from := r.nodes[q.From]
	failed := slices.Contains(a.Failed, to.Name)
	switch {
	case slices.Contains(a.Reached, to.Name):
		r.recordConnectable(from, to, now)
	case err != nil: // the request itself failed, so the pair's state is unknown
		f := r.failedPairOf(from, to, now)
		f.schedule(from, now.Add(firstWait))
	case failed || q.Patient:
		reason := ""
		if len(q.To) == 1 {
			reason = a.Reason
		}
		r.fail(from, to, reason, now)
	case len(a.Reached) > 0: // other pairs succeeded, so the node was just busy; this pair will be probed again
	default:
		f := r.failedPairOf(from, to, now)
		f.schedule(from, now) // retry this pair alone, with a longer timeout
	}
}

// connect asks n to connect to the given nodes. From now on, they count as part of n's group.
func (r *Rules) connect(o *Orders, n *node, to []*node) {
	for _, m := range to {
		n.joining.Add(m.id)
		m.joining.Add(n.id)
	}
	r.ask(o, Request{Kind: Connect}, n, to...)
}

// connected handles the result of Connect for one pair.
func (r *Rules) connected(from, to *node, reached bool, err error, now time.Time) {
	if reached {
		r.forgetFailure(from, to)
		if !from.sees.Has(to.id) || !to.sees.Has(from.id) { // wait for both nodes to report the connection
			r.links = append(r.links, expiry{from, to, now.Add(r.scaled(linkFor))})
			return
		}
	}
	from.joining.Remove(to.id)
	to.joining.Remove(from.id)
	if !reached && err == nil {
		r.fail(from, to, "", now)
	}
}

// joinGroups connects all pairs of nodes from different groups at once. Connecting one pair and leaving the rest to
// Erlang's global module would be slower, and would fail if dist_auto_connect is disabled.
func (r *Rules) joinGroups(groups []*group, o *Orders) {
	plan := r.newPlan()
	for i, g := range groups {
		for _, h := range groups[:i] {
			r.groupPairOf(g, h, o.now).recordJoin(o.now)
			r.pairUp(g, h, plan)
		}
	}
	r.carryOut(plan, o)
}

// A plan lists, for each node ID, the peers that the node should connect to.
type plan [][]*node

func (r *Rules) newPlan() plan { return make(plan, len(r.ids)) }

func (p plan) add(from, to *node) { p[from.id] = append(p[from.id], to) }

// carryOut requests the connections in a plan.
func (r *Rules) carryOut(p plan, o *Orders) {
	for id, to := range p {
		if len(to) > 0 {
			r.connect(o, r.ids[id], to)
		}
	}
}

// pairUp adds the connections between two groups to the plan, each in a direction in which its probe has succeeded.
func (r *Rules) pairUp(g, h *group, plan plan) {
	for id := range g.members.All() {
		n := r.ids[id]
		for other := range h.all.All() {
			m := r.ids[other]
			if !n.connectable.Has(other) || m.Excluded {
				continue
			}
			if n.reaches.Has(other) {
				plan.add(n, m)
			} else if m.isMember() {
				plan.add(m, n)
			}
		}
	}
	for id := range g.outsiders().All() {
		outsider := r.ids[id]
		if outsider.Excluded {
			continue
		}
		for other := range h.members.All() {
			if m := r.ids[other]; m.reaches.Has(id) {
				plan.add(m, outsider)
			}
		}
	}
}
