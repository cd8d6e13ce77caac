package node

import (
	"context"
	"strings"
)

// nameSamples is how often checkVirtualAddress asks for a name. It misses the second of two nodes once in 256 times.
const nameSamples = 8

// checkVirtualAddress is called when a listed node has identified itself as own. It warns if further nodes respond under the
// listed name, because discovery then finds only one of them. It checks each address once.
func (n *Node) checkVirtualAddress(ctx context.Context, listed, own string) {
	_, host, _ := strings.Cut(listed, "@")
	if strings.HasSuffix(own, "@"+host) || !n.engine.BeginSampling(listed) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	for range nameSamples {
		other, _ := n.askName(ctx, listed)
		if other == "" { // a node that uses net_kernel:allow logs an error for each attempt
			return
		}
		if other == own {
			continue
		}
		n.log.Warn("several nodes respond at one address", "peer", listed, "names", own+", "+other,
			"hint", "it seems to be the virtual address of a service, so discovery misses nodes: "+
				"use a headless service (clusterIP: None) in Kubernetes, and look up tasks.SERVICE in Docker Swarm")
		return
	}
}
