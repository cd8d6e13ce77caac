package form

import (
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
}

// identity records which node the name being checked refers to in one group.
type identity struct {
	asked *node // the group member that was queried
	id    int64 // View.ID of the named node; 0 if it didn't respond
	known bool
}

// identified records the identity that a queried node returned.
func (d *nameConflict) identified(asked *node, id int64) {
	for i := range d.sides {
		if s := &d.sides[i]; s.asked == asked {
			s.id, s.known = id, true
		}
	}
}

// compareNames finds one-sided connections: a node in group g reports a connection to a node in another group, but that
// node doesn't report it. g may really be connected to a different node with the same name, and a node that joins g would
// then connect to the wrong one. So g can't be joined until both sides agree.
func (r *Rules) compareNames(groups []*group, o *Orders) {
	groupIndex := make([]int, len(r.ids)) // for each node ID, the index of its group plus one
	for i, g := range groups {
		for id := range g.members.All() {
			groupIndex[id] = i + 1
		}
	}
	for i, g := range groups {
		outside := g.all.Without(g.members)
		for id := range outside.All() {
			j := groupIndex[id] - 1
			if j < 0 {
				continue
			}
			g.disputed = r.ids[id]
			smaller, larger := groups[max(i, j)], groups[min(i, j)]
			x := r.groupPairOf(smaller, larger, o.now)
			if shared := smaller.all.And(larger.all).Without(x.harmless); !shared.Empty() {
				r.checkNameConflict(x, smaller, larger, shared, o)
			}
		}
	}
}

// compareOutsiders checks for name conflicts among the non-members that only one of g and h is connected to. The other group
// must reach the same node under that name. Nodes that have reported their own view are skipped; see compareNames.
func (r *Rules) compareOutsiders(x *groupPair, g, h *group, o *Orders) verdict {
	var withoutView bitset.Set
	for id := range g.all.Or(h.all).Without(g.members.Or(h.members)).Without(x.same).Without(x.harmless).All() {
		if n := r.ids[id]; !n.hasView && !n.notErlang {
			withoutView.Add(id)
		}
	}
	if withoutView.Empty() {
		return ready
	}
	return r.checkNameConflict(x, g, h, withoutView, o)
}

// checkNameConflict picks one of the given names, and checks whether it refers to the same node in g and in h.
func (r *Rules) checkNameConflict(x *groupPair, g, h *group, names bitset.Set, o *Orders) verdict {
	d := &x.conflict
	if d.node == nil || !names.Has(d.node.id) {
		for id := range names.All() {
			*d = nameConflict{node: r.ids[id], since: o.now, next: o.now.Add(conflictDelay)}
			// If only one group is connected to the node, give the local node time to connect to it first.
			if !g.all.Has(id) || !h.all.Has(id) {
				d.next = latest(g.first.Up, h.first.Up).Add(conflictDelay)
			}
			break
		}
	}
	if !o.due(d.next) {
		return pending
	}
	n := d.node
	for i, side := range []*group{g, h} {
		s := &d.sides[i]
		switch {
		case s.known:
		case side.members.Has(n.id):
			s.id, s.known = n.view.ID, true
		case s.asked == nil || !side.members.Has(s.asked.id):
			kind := Identify
			candidates := side.members.And(n.seenBy)
			if candidates.Empty() { // no member is connected to n (see compareOutsiders), so one has to connect briefly
				kind = Visit
				candidates = side.members
			}
			for id := range candidates.All() {
				s.asked = r.ids[id]
				r.ask(o, Request{Kind: kind, groups: x}, s.asked, n)
				break
			}
		}
	}
	if !d.sides[0].known || !d.sides[1].known {
		return pending
	}
	r.resolveNameConflict(x, g, h, o)
	return pending
}

// resolveNameConflict compares the identities that the two groups have reported.
func (r *Rules) resolveNameConflict(x *groupPair, g, h *group, o *Orders) {
	d := &x.conflict
	n := d.node
	wait := firstWait
	switch a, b := d.sides[0].id, d.sides[1].id; {
	case a != 0 && b != 0 && a != b:
		r.reportDuplicateName(n, d, o.now)
		wait = min(max(o.now.Sub(d.since), firstWait), maxWait)
	case a == b && (!g.all.Has(n.id) || !h.all.Has(n.id)): // only one group is connected to n
		x.same.Add(n.id)
		wait = 0
	case !g.members.Has(n.id) && !h.members.Has(n.id): // n is in neither group, so it needn't prevent the join
		x.harmless.Add(n.id)
		wait = 0
	case a == b: // n is connected to both groups, but its view is outdated, so request a new one
		n.view.Version, n.watching = 0, false
	default:
		// One group is still connected to an earlier node with n's name, whose machine failed. When that connection times
		// out, global makes all nodes disconnect from any node with that name, so the new node must not join until then.
	}
	*d = nameConflict{node: n, since: d.since, next: o.now.Add(wait)}
	o.wakeAt(d.next)
}
