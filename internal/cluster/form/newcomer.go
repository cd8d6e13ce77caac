package form

import (
	"slices"
	"time"
)

// This file keeps new nodes from forming a second cluster. A node is new until it has been connected to another node of a topology,
// or its application has been told that it is the first. While a cluster of their topology responds, new nodes are joined
// only to that cluster, because each would take the other for it.

// lookAroundFor is how long new nodes wait for listed nodes about which nothing is known yet, as when the local node has just started.
const lookAroundFor = time.Second

// wasInCluster reports whether n has been part of a cluster since it started.
func (n *node) wasInCluster() bool {
	return n.hasJoined || n.clusteredAs != 0 && n.clusteredAs == n.view.ID
}

// noteNewness sets g.isNew, and records which of its members are part of a cluster.
func (rules *Rules) noteNewness(g *group) {
	peers := g.members.Or(rules.outsidersWhere(g, (*node).mayBeMember))
	for id := range g.members.All() {
		if n := rules.ids[id]; n.sees.Overlaps(peers) {
			n.clusteredAs = n.view.ID
		}
	}
	g.isNew = g.size == 1 && !g.first.wasInCluster()
}

// rank orders groups by size, with new nodes last.
func (g *group) rank() int {
	if g.isNew {
		return 0
	}
	return g.size
}

// waitsFor reports whether a new node has to wait for another group, which is an existing cluster that it could join.
func (g *group) waitsFor(cluster *group) bool {
	if !g.isNew || cluster.isNew || sharedTopology(g, cluster) == "" {
		return false
	}
	return !mergesTopologies(g, cluster) && Incompatible(g.first.view.Release, cluster.first.view.Release) == ""
}

// isKeptApart reports whether g is a new node that may not be joined to other new nodes now.
func (rules *Rules) isKeptApart(g *group, groups []*group, orders *Orders) bool {
	if !g.isNew {
		return false
	}
	if slices.ContainsFunc(groups, g.waitsFor) {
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
