package nodetest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"gonode/internal/otp/evaluate"
	"gonode/internal/util/pace"
)

const (
	// settleTime is how long a cluster may take to reach a state. It exceeds the longest delay between two attempts to join a node.
	settleTime = time.Minute

	pollInterval = 10 * time.Millisecond
)

// AwaitMesh waits until every node is connected to every other one, and global has synchronized. During a [Cluster.Split],
// that applies to each side. Hidden nodes are ignored, and so are the connections that [Peer.Disconnect] and [Peer.Suspend] affect.
//
// AwaitMesh connects no nodes itself, so use [Form], or let the nodes connect to each other. It fails the test after a minute.
func (c *Cluster) AwaitMesh() {
	c.t.Helper()
	visible := slices.DeleteFunc(c.members[member](), member.isHidden)
	c.await("the nodes to connect to each other", visible, func(ctx context.Context, m member) error {
		var erlangPeers, otherPeers []string
		for _, other := range visible {
			switch {
			case other == m || c.split.separates(m.name(), other.name()):
			case !hasGoEnd(m, other):
				erlangPeers = append(erlangPeers, other.name())
			case m.isReachable() && other.isReachable():
				otherPeers = append(otherPeers, other.name())
			}
		}
		if e, isErlang := m.(*erlangNode); isErlang {
			if err := e.syncWith(ctx, erlangPeers); err != nil {
				return err
			}
		}
		return checkConnected(ctx, m, otherPeers...)
	})
}

// forms reports whether a Go node connects the Erlang nodes to each other.
func (c *Cluster) forms() bool {
	return slices.ContainsFunc(c.members[*goNode](), func(g *goNode) bool { return g.forms })
}

// hasGoEnd reports whether a connection between two nodes passes through the in-memory network.
func hasGoEnd(a, b member) bool {
	_, aIsGo := a.(*goNode)
	_, bIsGo := b.(*goNode)
	return aIsGo || bIsGo
}

// connectNewcomer makes the connections between the Go nodes and a node that has just started.
func (c *Cluster) connectNewcomer(name string) {
	c.t.Helper()
	c.connect(func(a, b string) bool { return (a == name || b == name) && !c.split.separates(a, b) })
}

// connect makes those of the selected connections that the Go nodes would make anyway, without their delay between attempts.
// It returns once both ends have noticed.
func (c *Cluster) connect(isSelected func(a, b string) bool) {
	c.t.Helper()
	c.await("the Go nodes to connect", c.members[*goNode](), func(ctx context.Context, g *goNode) error {
		if !g.dialsAll || !g.isReachable() {
			return nil
		}
		for _, other := range c.members[member]() {
			if other == g || !other.isReachable() || !isSelected(g.name(), other.name()) {
				continue
			}
			if err := g.node.Connect(ctx, other.name()); err != nil {
				return err
			}
			if err := checkConnected(ctx, other, g.name()); err != nil {
				return fmt.Errorf("%s is %w", other.name(), err)
			}
		}
		return nil
	})
}

// await repeats a step until it has succeeded for all the nodes in a row.
func (c *Cluster) await[M member](what string, nodes []M, step func(context.Context, M) error) {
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
		if !pace.Sleep(ctx, pollInterval) {
			c.t.Fatalf("waited %v for %s: %v", c.settleTime, what, cause)
		}
	}
}

// forEach takes a step for one node after another, until it fails.
func forEach[M member](ctx context.Context, nodes []M, step func(context.Context, M) error) error {
	for _, m := range nodes {
		if err := step(ctx, m); err != nil {
			return fmt.Errorf("%s: %w", m.name(), err)
		}
	}
	return nil
}

// checkConnected fails unless m is connected to all the peers.
func checkConnected(ctx context.Context, m member, peers ...string) error {
	connected, err := m.connections(ctx)
	for _, peer := range peers {
		if err == nil && !slices.Contains(connected, peer) {
			return fmt.Errorf("not connected to %s", peer)
		}
	}
	return err
}

// checkDisconnected fails if m is connected to one of the peers.
func checkDisconnected(ctx context.Context, m member, peers ...string) error {
	connected, err := m.connections(ctx)
	for _, peer := range peers {
		if slices.Contains(connected, peer) {
			return fmt.Errorf("still connected to %s", peer)
		}
	}
	return err
}

// syncWith waits until the node's global has synchronized with each of the peers. It fails if one of them isn't connected.
func (e *erlangNode) syncWith(ctx context.Context, peers []string) error {
	if err := checkConnected(ctx, e, peers...); err != nil { // global:sync would dial it
		return err
	}
	return e.rpc(ctx, "global", "sync", nil, evaluate.Atoms(peers))
}
