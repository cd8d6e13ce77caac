package form

import (
	"fmt"
	"slices"

	"gonode/internal/util/bitset"
)

// This file keeps topologies apart. The rules never connect two topologies first, but Erlang does as soon as a node calls
// one in another topology. From then on, their group may still be joined with any group that adds nothing new to it.

// addTopologies fills in g.topologies and g.representatives.
func (rules *Rules) addTopologies(g *group) {
	for id := range g.all.All() {
		n := rules.ids[id]
		if g.members.Has(id) && !g.hasMembersOf(n.Topology) {
			g.topologies = append(g.topologies, n.Topology)
		}
		// Requests never run on unformed nodes, so a pair of them can't be probed. Each therefore counts as a topology of its
		// own, which keeps a join from connecting one to another.
		if n.Unformed {
			g.representatives = append(g.representatives, n)
		} else if n.Topology != "" && !g.represents(n) {
			g.representatives = append(g.representatives, n)
		}
	}
	slices.Sort(g.topologies)
}

func (g *group) hasMembersOf(topology string) bool { return slices.Contains(g.topologies, topology) }

// represents reports whether g is already connected to n's topology.
func (g *group) represents(n *node) bool {
	if n.Unformed {
		return g.all.Has(n.id)
	}
	return slices.ContainsFunc(g.representatives, func(d *node) bool { return d.Topology == n.Topology })
}

// newTo returns a node in g whose topology the other group isn't connected to, or nil if there is none.
func (g *group) newTo(other *group) *node {
	for _, n := range g.representatives {
		if !other.represents(n) {
			return n
		}
	}
	return nil
}

// sharedTopology returns the first topology that has members in both groups, or "" if there is none.
func sharedTopology(g, other *group) string {
	if i := slices.IndexFunc(g.topologies, other.hasMembersOf); i >= 0 {
		return g.topologies[i]
	}
	return ""
}

// mergesTopologies reports whether joining two groups would connect topologies that neither group connects yet.
func mergesTopologies(g, other *group) bool { return g.newTo(other) != nil && other.newTo(g) != nil }

// mergeReason describes why mergesTopologies is true.
func mergeReason(g, other *group) string {
	return fmt.Sprintf("a join would connect %s to %s, and no topology that forms a cluster contains both",
		g.newTo(other).Name, other.newTo(g).Name)
}

// meshOf returns the nodes that every member of g should be connected to. Normally, those are just the members. Before a
// join, they include the unformed nodes, because the join makes Erlang's global module connect the members to those too. So does
// restoring a connection between two members.
func (rules *Rules) meshOf(g *group, groups []*group) bitset.Set {
	unformed := rules.filter(g.all, func(n *node) bool { return n.Unformed && !n.isSilent })
	if unformed.Empty() {
		return g.members
	}
	mayJoin := func(other *group) bool {
		return other != g && sharedTopology(g, other) != "" && !mergesTopologies(g, other)
	}
	if slices.ContainsFunc(groups, mayJoin) || g.strict && rules.lacksMemberPair(g) {
		return g.members.Or(unformed)
	}
	return g.members
}

// lacksMemberPair reports whether two members of g aren't connected.
func (rules *Rules) lacksMemberPair(g *group) bool {
	return rules.anyNode(g.members, func(n *node) bool { return !n.missingFrom(g.members).Empty() })
}

// largestOf returns the largest group with members of the topology. The groups must be sorted by size.
func largestOf(topology string, groups []*group) *group {
	i := slices.IndexFunc(groups, func(g *group) bool { return g.hasMembersOf(topology) })
	return groups[i]
}
