package mesh

import (
	"context"
	"slices"
	"time"

	"gonode/etf"
	"gonode/internal/otp/evaluate"
	"gonode/internal/util/pace"
)

// This file finds the nodes that have only visited the cluster: they connected to a member, did some work, and disconnected again.
// The local node has dialed them meanwhile, and would stay connected for as long as they run.
//
// The watched peer also loses a new member when it shuts down itself, or when the network fails. So a node has left only if it is
// connected to no Erlang node, although the watched peer is running, can be reached, and still has its other members.

// settleTime is how long global may take to close a node's other connections, and a shutdown to begin.
const settleTime = 2 * time.Second

// followDepartures starts to confirm the departures of the connected Erlang nodes. Other nodes can't show that they have left. The caller
// must hold the lock.
func (m *Mesh) followDepartures(ctx context.Context) {
	for name, d := range m.peers.departures {
		if p := m.peers.find(string(name)); p != nil && p.isErlang {
			delete(m.peers.departures, name)
			m.tasks.Go(func() { m.confirmDeparture(ctx, p, d.from) })
		} else if time.Since(d.at) > m.cfg.Timeout { // no dial is under way anymore
			delete(m.peers.departures, name)
		}
	}
}

// confirmDeparture calls Config.Left if p, which the peer from has lost soon after it joined, has left the cluster. It returns once
// that is decided, or either has disconnected.
func (m *Mesh) confirmDeparture(ctx context.Context, p, from *peer) {
	for isSplit := true; isSplit; {
		if !pace.Sleep(ctx, settleTime) || !m.isApart(p, from) {
			return
		}
		isSplit = m.isSplit(from)
	}
	ctx, cancel := context.WithTimeout(ctx, 3*m.cfg.Timeout) // for three calls
	defer cancel()
	if m.isAlone(ctx, p) && m.canReach(ctx, p, from) && m.isRunning(ctx, from) && m.isApart(p, from) {
		m.cfg.Left(p.name)
	}
}

// isApart reports whether both peers are still connected to the local node, but not to each other.
func (m *Mesh) isApart(p, from *peer) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.peers.has(p) && m.peers.has(from) && !from.lists(etf.Atom(p.name))
}

// isSplit reports whether p lacks a member that it has lost, and that is still connected to the local node.
func (m *Mesh) isSplit(p *peer) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.peers.all, func(other *peer) bool { return other.lostBy == p && !p.lists(etf.Atom(other.name)) })
}

// isAlone reports whether p is connected only to Go nodes, which have dialed it just as the local node has.
func (m *Mesh) isAlone(ctx context.Context, p *peer) bool {
	var visible []etf.Atom
	if err := m.cfg.RPC(ctx, p.name, "erlang", "nodes", &visible); err != nil {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return !slices.ContainsFunc(visible, func(name etf.Atom) bool {
		other := m.peers.find(string(name))
		return string(name) != m.cfg.Self && (other == nil || other.isErlang)
	})
}

// canReach reports whether p can reach the port of another peer.
func (m *Mesh) canReach(ctx context.Context, p, other *peer) bool {
	failure, err := evaluate.Reach(ctx, m.callOn(p.name), other.name, m.cfg.Timeout)
	return err == nil && failure == evaluate.Failure{}
}

// isRunning reports whether p responds, and isn't shutting down.
func (m *Mesh) isRunning(ctx context.Context, p *peer) bool {
	var status [2]etf.Atom
	err := m.cfg.RPC(ctx, p.name, "init", "get_status", &status)
	return err == nil && status[0] != "stopping"
}
