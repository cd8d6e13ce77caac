package form

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// This file keeps new nodes from forming a second cluster. A node is new until it has been connected to another node of a topology,
// or its application has been told that it is the first. A group in which every application is still waiting for its cluster is new too.
// While a cluster of their topology responds, new nodes are joined only to that cluster, because each would take the other for it.

// lookAroundFor is how long new nodes wait for listed nodes about which nothing is known yet, as when the local node has just started.
const lookAroundFor = time.Second

// wasInCluster reports whether n has been part of a cluster since it started.
func (n *node) wasInCluster() bool {
	return n.hasJoined() || n.clusteredAs != 0 && n.clusteredAs == n.view.ID
}

// noteNewness sets g.isNew, and records which of its members are part of a cluster.
func (rules *Rules) noteNewness(g *group) {
	nonMembers := rules.filter(g.nonMembers(), (*node).mayBeMember)
	peers := g.members.Or(nonMembers)
	areWaiting := nonMembers.Empty()
	for id := range g.members.All() {
		n := rules.ids[id]
		if n.sees.Overlaps(peers) {
			n.clusteredAs = n.view.ID
		}
		areWaiting = areWaiting && n.isWaiting()
	}
	g.isNew = areWaiting || g.size == 1 && !g.first.wasInCluster()
}

// compare orders groups by size, with the largest first, and new ones last.
func (g *group) compare(other *group) int {
	switch {
	case g.isNew && !other.isNew:
		return +1
	case other.isNew && !g.isNew:
		return -1
	}
	return cmp.Or(cmp.Compare(other.size, g.size), strings.Compare(g.first.Name, other.first.Name))
}

// waitsFor reports whether a new group has to wait for another one, which is an existing cluster that it could join.
func (g *group) waitsFor(cluster *group) bool {
	return g.isNew && !cluster.isNew && g.belongsWith(cluster)
}

// belongsWith reports whether two groups would be joined if their nodes could reach each other.
func (g *group) belongsWith(other *group) bool {
	if sharedTopology(g, other) == "" {
		return false
	}
	return !mergesTopologies(g, other) && Incompatible(g.first.view.Release, other.first.view.Release) == ""
}

// isKeptApart reports whether g is a new group that may not be joined to other new groups now.
func (rules *Rules) isKeptApart(g *group, groups []*group, orders *Orders) bool {
	if !g.isNew {
		return false
	}
	if slices.ContainsFunc(groups, g.waitsFor) {
		return true
	}
	// Another Go node may have separated them, so that some can join a cluster which the local node can't see.
	mayHaveBeenSeparated := func(n *node) bool { return !n.lostAt.IsZero() && !orders.due(n.unsureUntil) }
	if rules.anyNode(g.all, mayHaveBeenSeparated) {
		return true
	}
	isUnknown := func(n *node) bool { return n != nil && n.Topology == g.first.Topology && n.isUnknown() }
	return slices.ContainsFunc(rules.ids, isUnknown) && !orders.due(g.first.Up.Add(lookAroundFor))
}

// isUnknown reports whether n may turn out to be a member once its first dial or its first Watch has returned.
func (n *node) isUnknown() bool {
	if n.Up.IsZero() {
		return n.IsPending && !n.Excluded
	}
	return n.mayAsk() && !n.hasView && !n.isSilent && n.watchErr == nil
}
