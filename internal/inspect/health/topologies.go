package health

import "slices"

// Topologies maps each node to the names of the topologies that it belongs to. Nodes that share no topology need no
// connection.
type Topologies map[string][]string

// TopologiesOf combines what the Go nodes report. A node belongs to the topologies that list it. A topology may list only
// a seed, so a node also belongs to those that list one of its Erlang peers.
func TopologiesOf(nodes []Node) Topologies {
	listed := Topologies{}
	joinsPeers := map[string]bool{}
	for _, n := range nodes {
		for name, topologies := range n.Lists {
			listed.add(name, topologies)
		}
		joinsPeers[n.Name] = !n.Foreign && n.shouldConnectToAll()
	}
	all := Topologies{}
	for _, n := range nodes {
		all.add(n.Name, listed[n.Name])
		for _, peer := range n.Sees {
			if joinsPeers[peer] {
				all.add(n.Name, listed[peer])
			}
		}
	}
	return all
}

func (t Topologies) add(node string, topologies []string) {
	for _, topology := range topologies {
		if !slices.Contains(t[node], topology) {
			t[node] = append(t[node], topology)
		}
	}
}

// areSeparate reports whether two nodes are known to belong to different clusters. A node without a topology may have been
// cut off from any of them.
func (t Topologies) areSeparate(a, b string) bool {
	if len(t[a]) == 0 || len(t[b]) == 0 {
		return false
	}
	return !slices.ContainsFunc(t[a], func(topology string) bool { return slices.Contains(t[b], topology) })
}

// HasSeparateClusters reports whether some nodes aren't connected to each other, and don't need to be.
func HasSeparateClusters(nodes []Node) bool {
	topologies := TopologiesOf(nodes)
	return len(gapsAmong(nodes, func(n, other *Node) bool { return topologies.areSeparate(n.Name, other.Name) })) > 0
}
