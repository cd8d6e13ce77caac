package nodetest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"gonode/etf"
)

const (
	// settleTime is how long a cluster may take to reach a state. It exceeds the longest delay between two attempts to join a node.
	settleTime = time.Minute

	pollInterval = 10 * time.Millisecond
)

// AwaitMesh waits until every Erlang node is connected to every other one, and global has synchronized. During a [Cluster.Split],
// that applies to each side. Hidden nodes are ignored.
//
// AwaitMesh connects no nodes itself, so use [Form], or let the nodes connect to each other. It fails the test after a minute.
func (c *Cluster) AwaitMesh() {
	c.t.Helper()
	var members []*erlangNode
	for _, e := range c.erlangNodes() {
		if !e.hidden {
			members = append(members, e)
		}
	}
	c.await("the Erlang nodes to connect to each other", members, func(ctx context.Context, e *erlangNode) error {
		var peers []string
		for _, other := range members {
			if other != e && !c.split.separates(e.name(), other.name()) {
				peers = append(peers, other.name())
			}
		}
		return e.syncWith(ctx, peers)
	})
}

// erlangNodes returns the running Erlang nodes, sorted by name.
func (c *Cluster) erlangNodes() []*erlangNode {
	var nodes []*erlangNode
	for _, name := range slices.Sorted(maps.Keys(c.running)) { // only this goroutine writes the map
		nodes = append(nodes, c.running[name])
	}
	return nodes
}

// await repeats a step until it has succeeded for all the nodes in a row.
func (c *Cluster) await(what string, nodes []*erlangNode, step func(context.Context, *erlangNode) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), c.settleTime)
	defer cancel()
	var cause error
	for {
		err := forEach(ctx, nodes, step)
		if err == nil {
			return
		}
		if cause == nil || ctx.Err() == nil { // the deadline explains less than the failure before it
			cause = err
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			c.t.Fatalf("waited %v for %s: %v", c.settleTime, what, cause)
		}
	}
}

// forEach takes a step for one node after another, until it fails.
func forEach(ctx context.Context, nodes []*erlangNode, step func(context.Context, *erlangNode) error) error {
	for _, e := range nodes {
		if err := step(ctx, e); err != nil {
			return fmt.Errorf("%s: %w", e.name(), err)
		}
	}
	return nil
}

// syncWith waits until the node's global server has synchronized with those of peers. It fails if one of them isn't connected.
func (e *erlangNode) syncWith(ctx context.Context, peers []string) error {
	var connected []string
	if err := e.rpc(ctx, "erlang", "nodes", &connected); err != nil {
		return err
	}
	names := etf.List{}
	for _, peer := range peers {
		if !slices.Contains(connected, peer) { // global:sync would dial it
			return fmt.Errorf("not connected to %s", peer)
		}
		names = append(names, etf.Atom(peer))
	}
	return e.rpc(ctx, "global", "sync", nil, names)
}
