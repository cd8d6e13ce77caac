package node

import (
	"context"
	"slices"
	"strings"

	"gonode/strategy/engine"
)

// nameSamples is how often checkVirtualAddress asks for a name. It misses the second of two nodes once in 256 times.
const nameSamples = 8

// checkVirtualAddress is called when a listed node has identified itself as own. It warns if further nodes respond under the
// listed name, because discovery then finds only one of them.
func (n *Node) checkVirtualAddress(ctx context.Context, listed, own string) {
	_, host, _ := strings.Cut(listed, "@")
	if strings.HasSuffix(own, "@"+host) || !n.isListedAlone(listed) {
		return
	}
	if _, warned := n.virtualHosts.Load(host); warned {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	for range nameSamples {
		other, _ := n.askName(ctx, listed) // a failed attempt shows nothing
		if other == "" || other == own {
			continue
		}
		n.virtualHosts.Store(host, struct{}{})
		n.log.Warn("several nodes respond at one address", "peer", listed, "names", own+", "+other,
			"hint", "it seems to be the virtual address of a service, so discovery misses nodes: "+
				"use a headless service (clusterIP: None) in Kubernetes, and look up tasks.SERVICE in Docker Swarm")
		return
	}
}

// isListedAlone reports whether a source lists the named node and no other.
func (n *Node) isListedAlone(name string) bool {
	known := n.engine.Explain(name)
	for _, source := range known.Sources {
		if source.Nodes == 1 && slices.ContainsFunc(known.Wants, func(w engine.Want) bool { return w.Source == source.Name }) {
			return true
		}
	}
	return false
}
