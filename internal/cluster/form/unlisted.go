package form

import (
	"maps"
	"slices"

	"gonode/internal/util/bitset"
)

// This file handles unlisted nodes, such as remote shells. A join has to connect such a node to the other group too, or global
// disconnects it. But often nobody can dial it.
//
// The rule is that if a member can't dial an unlisted node, that node dials the member. Their pair is then retried and connected like
// a pair of members. The local node can't reach the node either, so a member of its group relays the requests.

// isUnlisted reports whether no topology lists n.
func (n *node) isUnlisted() bool { return n.Topology == "" && !n.Unformed }

// relayTo returns the name of one of the members that is connected to n. It returns "" if there is none, or if n is listed.
func (rules *Rules) relayTo(n *node, members bitset.Set) string {
	relay := rules.first(n.seenBy.And(members))
	if !n.isUnlisted() || relay == nil {
		return ""
	}
	return relay.Name
}

// helpers are the members that may act for the local node in the attempts of a failed pair.
type helpers struct {
	forUnlisted bitset.Set // may relay an unlisted node's own attempts
	forTargets  bitset.Set // may relay questions to the target of a probe
}

// helpersFor returns the helpers for the pairs between two groups.
func helpersFor(smaller, larger *group) helpers {
	members := smaller.members.Or(larger.members)
	// Two non-members are never probed, and are unlikely to connect if a member can't dial one of them, so that pair has to stay failed.
	if !smaller.nonMembers().Empty() && !larger.nonMembers().Empty() {
		return helpers{forTargets: members}
	}
	return helpers{forUnlisted: members, forTargets: members}
}

// relaysFor returns Probe.relays. Each node without a view gets one of the members as its relay. That is a random one, because a
// member may be dead.
func (rules *Rules) relaysFor(members bitset.Set, to ...*node) map[string]string {
	relays := make(map[string]string)
	for _, n := range to {
		if !n.hasView && n.seenBy.Overlaps(members) {
			relays[n.Name] = rules.pick(n.seenBy.And(members)).Name
		}
	}
	return relays
}

// dialGoNodes connects the members of groups that are being joined to each other's Go nodes. global leaves it to such a
// node to find new members, which takes up to its mesh_interval. A failure does no harm, so the join doesn't wait.
func (rules *Rules) dialGoNodes(groups []*group, orders *Orders) {
	for _, g := range groups {
		goNodes := rules.goNodesOutside(g, groups)
		for id := range g.members.All() {
			for _, name := range goNodes {
				if from := rules.ids[id]; rules.mayDial(from, name) {
					rules.ask(orders, &Dial{From: from.Name, To: name})
				}
			}
		}
	}
}

// goNodesOutside returns the names of the Go nodes that the members of the groups other than g are connected to, sorted.
func (rules *Rules) goNodesOutside(g *group, groups []*group) []string {
	names := make(map[string]bool)
	for _, other := range groups {
		if other == g {
			continue
		}
		for id := range other.members.All() {
			for _, name := range rules.ids[id].view.GoNodes {
				names[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// mayDial reports whether from should dial a Go node. The rules know that node only if it is visible or listed.
func (rules *Rules) mayDial(from *node, goNode string) bool {
	if slices.Contains(from.view.GoNodes, goNode) {
		return false
	}
	to := rules.nodes[goNode]
	if to == nil {
		return true
	}
	return !to.Excluded && !to.hasView && !from.sees.Has(to.id) // a node with a view is an Erlang node that is still synchronizing
}
