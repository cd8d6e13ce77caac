package health

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"gonode/internal/util/bitset"
)

// Gap describes missing connections between members: no node in Nodes is connected to any node in Others. A cluster
// that has split in two has one gap, with one half in each list.
type Gap struct {
	Nodes  []string `json:"nodes"`
	Others []string `json:"others"`
}

// settleTime is how long a new node may take to connect to all members.
const settleTime = 10 * time.Second

// GapsOf is like GapsAmong, but only trusts a list of peers if it was made after both nodes had time to connect. It ignores
// nodes that are shutting down, and nodes with -connect_all false.
func GapsOf(nodes []Node) []Gap {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Ending != "" || n.Scan != nil && n.Scan.Settings.NoConnectAll })
	isSettled := func(n *Node, at time.Time) bool {
		return at.Sub(n.started()) >= settleTime && at.Sub(n.Since) >= settleTime
	}
	return gapsAmong(nodes, func(n, other *Node) bool { return isSettled(n, n.SeenAt) && isSettled(other, n.SeenAt) })
}

// GapsAmong returns the gaps between the visible nodes that have reported their connections.
func GapsAmong(nodes []Node) []Gap { return gapsAmong(nodes, func(_, _ *Node) bool { return true }) }

// gapsAmong implements GapsAmong. shouldSee reports whether n's list of peers should contain other.
func gapsAmong(nodes []Node, shouldSee func(n, other *Node) bool) []Gap {
	members := map[string]*Node{}
	for i, n := range nodes {
		if n.Scan != nil && n.Missing == "" && !n.Hidden {
			members[n.Name] = &nodes[i]
		}
	}
	unseen := make(map[string][]string, len(members))
	for name, n := range members {
		seen := make(map[string]bool, len(n.Sees))
		for _, other := range n.Sees {
			seen[other] = true
		}
		unseen[name] = []string{}
		for _, other := range members {
			if other != n && !seen[other.Name] && shouldSee(n, other) {
				unseen[name] = append(unseen[name], other.Name)
			}
		}
	}
	return Gaps(unseen)
}

// MaxGaps limits the number of reported gaps, which could be huge in a badly fragmented cluster.
const MaxGaps = 100

// Gaps returns the gaps between nodes. unseen maps each node to the nodes that it isn't connected to. A missing connection
// counts only if both nodes report it, because the connection may have come up between their two responses.
func Gaps(unseen map[string][]string) []Gap {
	names := slices.Sorted(maps.Keys(unseen))
	// reported[i] holds the missing connections that node i reports, and apart[i] those that the peer confirms.
	reported, apart := make([]bitset.Set, len(names)), make([]bitset.Set, len(names))
	for i, name := range names {
		for _, other := range unseen[name] {
			if j, known := slices.BinarySearch(names, other); known {
				reported[i].Add(j)
				if reported[j].Has(i) {
					apart[i].Add(j)
					apart[j].Add(i)
				}
			}
		}
	}
	// Start with the nodes that have the most missing connections, so that an isolated node produces a single gap
	// rather than one gap per peer.
	order := make([]int, len(names))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(apart[b].Len(), apart[a].Len()) })
	gaps := []Gap{}
	for _, i := range order {
		if !apart[i].Empty() && len(gaps) < MaxGaps {
			gaps = append(gaps, take(apart, apart[i], names))
		}
	}
	return gaps
}

// take returns the gap between the set others and the nodes that are disconnected from exactly that set. apart[i] holds the
// nodes that node i is disconnected from; take removes the pairs that the returned gap covers.
func take(apart []bitset.Set, others bitset.Set, names []string) (gap Gap) {
	var nodes bitset.Set
	for i := range apart {
		if apart[i].Equal(others) {
			gap.Nodes = append(gap.Nodes, names[i])
			nodes.Add(i)
			apart[i] = nil
		}
	}
	for i := range others.All() {
		gap.Others = append(gap.Others, names[i])
		apart[i] = apart[i].Without(nodes)
	}
	return gap
}
