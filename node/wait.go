package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"gonode/etf"
	"gonode/internal/util/pace"
	"gonode/node/internal/peers"
)

// waitForCluster waits for the cluster to form, as configured by Config.Wait. It fails only if ctx is done.
// If Config.Wait elapses, the node starts anyway and keeps looking for its peers.
func (n *Node) waitForCluster(ctx context.Context) error {
	if n.cfg.Wait == 0 {
		return nil
	}
	waiting := ctx
	if n.cfg.Wait > 0 {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, n.cfg.Wait)
		defer cancel()
	}
	err := n.engine.WaitMembers(waiting, n.cfg.MinMembers)
	if err == nil && n.cfg.MinMembers == 0 {
		n.dialUnlistedMembers(waiting)
	}
	if err != nil && ctx.Err() == nil && waiting.Err() != nil {
		level := slog.LevelWarn
		if n.cfg.MinMembers > 0 { // the engine warns if there are too few members for longer than a restart takes
			level = slog.LevelInfo
		}
		n.log.Log(ctx, level, "cluster is still incomplete; starting anyway", "error", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", n.cfg.Name, err)
	}
	return nil
}

// These limit how long a hung or unreachable member can delay the start, and how many members are dialed at once.
const (
	memberListTime = time.Second
	memberDialTime = time.Second
	maxWaitDials   = 64
)

// dialUnlistedMembers tries once to connect to each member that a peer is connected to, unless the mesh is turned off. The mesh dials
// the same nodes, and shares these attempts, but can't tell when it has finished.
func (n *Node) dialUnlistedMembers(ctx context.Context) {
	if n.cfg.MeshInterval <= 0 {
		return
	}
	var mu sync.Mutex
	var names []etf.Atom
	conns := slices.DeleteFunc(n.peers.Conns(), (*peers.Conn).Hidden)
	pace.Each(len(conns), len(conns), func(i int) {
		members := n.membersOf(ctx, conns[i])
		mu.Lock()
		defer mu.Unlock()
		names = append(names, members...)
	})
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name etf.Atom) bool {
		return name == n.name || n.engine.IsListed(string(name)) // a listed node has been tried
	})
	pace.Each(len(names), maxWaitDials, func(i int) {
		ctx, cancel := context.WithTimeout(ctx, memberDialTime)
		defer cancel()
		name := string(names[i])
		_ = n.connectUnlessAlias(ctx, name, n.engine.MayBeAlias(name)) // the attempt goes on, and the engine reports its failure
	})
}

// membersOf returns the members that a peer is connected to, or nil if it doesn't respond.
func (n *Node) membersOf(ctx context.Context, c *peers.Conn) []etf.Atom {
	ctx, cancel := context.WithTimeout(ctx, memberListTime)
	defer cancel()
	members := n.mesh.MembersOf(ctx, string(c.Name), false)
	if c.HasGreeted() { // the greeting precedes that response, which lacks the Go members of an Erlang node
		members = append(members, n.mesh.MembersOf(ctx, string(c.Name), true)...)
	}
	return members
}
