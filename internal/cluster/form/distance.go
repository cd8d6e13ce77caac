package form

import "time"

// This file estimates how far apart the nodes of a probe are. The duration of a probe can't show that, because a slow machine
// looks the same, and needs the opposite treatment: fewer probes at once instead of more. So the estimate rests on View.RoundTrip.

const (
	localRoundTrip = 10 * time.Millisecond  // nodes that are closer than this are on one local network
	maxRoundTrip   = 400 * time.Millisecond // the longest round trip that the limits allow for

	// connectionTrips is the number of round trips that a connection takes: two for epmd, one each for TCP and TLS, and two for
	// the handshake.
	connectionTrips = 6
)

// assignDistances sets the distance of every node. The part of the round trip that all nodes of a topology share doesn't
// count, because the local node may be the only one that is far away.
func (rules *Rules) assignDistances() {
	nearest := make(map[string]time.Duration)
	for _, n := range rules.nodes {
		if shortest, ok := nearest[n.Topology]; n.hasView && (!ok || n.view.RoundTrip < shortest) {
			nearest[n.Topology] = n.view.RoundTrip
		}
	}
	for _, n := range rules.nodes {
		n.distance = max(0, n.view.RoundTrip-nearest[n.Topology])
	}
}

// longestRoundTrip estimates the round trip from a node to the farthest of the others, as if the route led through the local node.
// It returns zero if they are all on one local network.
func longestRoundTrip(from *node, to []*node) time.Duration {
	var longest time.Duration
	for _, n := range to {
		longest = max(longest, from.distance+n.distance)
	}
	if longest < localRoundTrip {
		return 0
	}
	return min(longest, maxRoundTrip)
}

// travelTime returns how much of a probe's duration the distance can explain.
func (q *Probe) travelTime() time.Duration { return perBatch(connectionTrips*q.distance, len(q.To)) }
