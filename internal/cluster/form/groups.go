package form

import (
	"slices"
	"time"

	"gonode/internal/util/bitset"
)

// group is a set of members that are connected to each other, directly or through others.
type group struct {
	members         bitset.Set
	all             bitset.Set // the members and their peers; Erlang's global would connect a joining node to all of these
	mesh            bitset.Set // the nodes that every member should be connected to; see meshOf
	size            int        // number of members
	first           *node
	topologies      []string  // the topologies of the members, sorted
	representatives []*node   // one node in all for each topology; see addTopologies
	strict          bool      // prevent_overlapping_partitions is on for some member
	missingPair     *pair     // a member and a node in mesh that aren't connected; nil if there are none
	ready           time.Time // the earliest time at which the group may join another
	stable          time.Time // the earliest time at which its missing pairs may be connected
	disputed        *node     // a member reports a connection to this node, which doesn't report it; see compareNames

	noAutoConnect bool // View.NoAutoConnect is set for some member
	isNew         bool // it isn't a cluster; see new_groups.go

	taken       bool // in this tick, the group was chosen for a join or is waiting for one
	isKeptApart bool // in this tick, it is new, and isn't joined to other new nodes
}

// nodesWhere returns the nodes that match.
func (rules *Rules) nodesWhere(matches func(*node) bool) bitset.Set {
	var found bitset.Set
	for _, n := range rules.ids {
		if n != nil && matches(n) {
			found.Add(n.id)
		}
	}
	return found
}

// groups divides the members into groups, and returns the groups with the largest first, and new nodes last.
func (rules *Rules) groups() []*group {
	members := rules.nodesWhere((*node).isMember)
	outsideMesh := rules.nodesWhere((*node).isOutsideMesh)
	var groups []*group
	var done bitset.Set
	for id := range members.All() {
		if done.Has(id) {
			continue
		}
		g := rules.groupOf(id, members)
		done = done.Or(g.members)
		rules.complete(g, members, outsideMesh)
		groups = append(groups, g)
	}
	for _, g := range groups {
		g.mesh = rules.meshOf(g, groups)
		rules.findMissingPair(g)
	}
	slices.SortFunc(groups, (*group).compare)
	return groups
}

// groupOf returns the group that contains the node with the given ID. A connection counts only if both sides report
// it, because a node may be connected to an earlier incarnation of its peer, or to another node with the same name.
func (rules *Rules) groupOf(id int, members bitset.Set) *group {
	g := &group{}
	g.members.Add(id)
	next := []int{id}
	for len(next) > 0 {
		n := rules.ids[next[0]]
		next = next[1:]
		linked := n.sees.And(n.seenBy).Or(n.joining)
		for id := range linked.And(members).Without(g.members).All() {
			g.members.Add(id)
			next = append(next, id)
		}
	}
	return g
}

// complete fills in the fields of g that are derived from its members. It leaves the nodes in outsideMesh out of g.all, and
// those that every global in g ignores, unless they are members of another group.
func (rules *Rules) complete(g *group, members, outsideMesh bitset.Set) {
	g.all = g.members
	for id := range g.members.All() {
		n := rules.ids[id]
		g.size++
		ignored := n.ignores.Without(members)
		g.all = g.all.Or(n.sees.Without(ignored))
		g.strict = g.strict || n.view.Strict
		g.noAutoConnect = g.noAutoConnect || n.view.NoAutoConnect
		if g.first == nil || n.Name < g.first.Name {
			g.first = n
		}
	}
	g.all = g.all.Without(outsideMesh)
	rules.addTopologies(g)
	rules.noteNewness(g)
}

// findMissingPair sets g.missingPair, g.ready and g.stable.
func (rules *Rules) findMissingPair(g *group) {
	for id := range g.members.All() {
		n := rules.ids[id]
		missing := rules.first(n.missingFrom(g.mesh))
		if missing != nil && g.missingPair == nil {
			g.missingPair = new(pairOf(n, missing))
		}
		if n.lostAt.IsZero() {
			continue
		}
		g.ready = latest(g.ready, n.lostAt.Add(settleFor))
		if missing != nil && !n.isWaiting() { // a node that is waiting has nothing to lose
			// The group may still be splitting, because nodes notice a dead peer up to half a net_ticktime apart. Even a non-strict
			// group waits for that, or one partition would be reported as many pairs, and a pair that keeps disconnecting
			// would be reconnected every two seconds.
			g.stable = latest(g.stable, n.lostAt.Add(n.view.TickTime/2))
		}
	}
}

// first returns the node with the lowest ID in s, or nil if s is empty.
func (rules *Rules) first(s bitset.Set) *node {
	for id := range s.All() {
		return rules.ids[id]
	}
	return nil
}

// nonMembers returns the nodes that are connected to members of g, but aren't members themselves.
func (g *group) nonMembers() bitset.Set { return g.all.Without(g.members) }

// filter returns the nodes in s that match.
func (rules *Rules) filter(s bitset.Set, matches func(*node) bool) bitset.Set {
	var found bitset.Set
	for id := range s.All() {
		if matches(rules.ids[id]) {
			found.Add(id)
		}
	}
	return found
}

// anyNode reports whether a node in s matches.
func (rules *Rules) anyNode(s bitset.Set, matches func(*node) bool) bool {
	for id := range s.All() {
		if matches(rules.ids[id]) {
			return true
		}
	}
	return false
}

// mayBeSplitting reports whether g is strict and not fully connected. It may then be in the middle of splitting, and a join
// would make Erlang's global module disconnect more nodes.
func (g *group) mayBeSplitting() bool { return g.strict && g.missingPair != nil }

// missingFrom returns the nodes in a set that aren't connected to n.
func (n *node) missingFrom(nodes bitset.Set) bitset.Set {
	missing := nodes.Without(n.sees.Or(n.seenBy).Or(n.joining))
	missing.Remove(n.id)
	return missing
}

// connectMissingPairs connects members of a group that aren't connected to each other, if Erlang's global module hasn't
// done so. If g.strict is set, it connects none of these pairs until all of them can connect. The reason is that each new
// connection makes global try the other pairs, and if one of them fails, global disconnects healthy nodes.
func (rules *Rules) connectMissingPairs(g *group, orders *Orders) {
	if g.missingPair == nil || !orders.due(g.stable) {
		return
	}
	result := ready
	plan := rules.newPlan()
	for id := range g.members.All() {
		result = max(result, rules.planMissingPairs(g, rules.ids[id], plan, orders))
	}
	if result == ready || !g.strict {
		rules.requestConnections(plan, g.members, orders)
	}
}

// planMissingPairs adds the missing pairs of n that can connect to the plan, and probes or retries the others.
func (rules *Rules) planMissingPairs(g *group, n *node, plan plan, orders *Orders) verdict {
	result := ready
	var unknown []*node
	for id := range n.missingFrom(g.mesh).All() {
		if id < n.id && g.members.Has(id) { // each pair of members is handled once
			continue
		}
		m := rules.ids[id]
		globalIsDone := orders.due(latest(n.changedAt, m.changedAt).Add(reconnectAfter))
		f := rules.failed[pairOf(n, m)]
		switch {
		case !globalIsDone, n.busy.Has(id):
			result = max(result, pending)
		case n.reaches.Has(id):
			plan.add(n, m)
		case n.connectable.Has(id):
			plan.add(m, n)
		case f != nil:
			result = blocked
			rules.retry(f, helpers{forTargets: g.members}, orders)
		default:
			unknown = append(unknown, m)
		}
	}
	if len(unknown) > 0 {
		result = max(result, pending)
		rules.probe(orders, &Probe{relays: rules.relaysFor(g.members, unknown...)}, n, unknown...)
	}
	return result
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func earliest(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
