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
// The watched peer also loses a new member when it shuts down itself, when the network fails, or when global disconnects a node that
// can't connect to every member. So a node has left only if it is connected to no Erlang node, although it could join again, and the
// watched peer is running and still has its other members.

// settleTime is how long global may take to close a node's other connections, and a shutdown to begin.
const settleTime = 2 * time.Second

// maxChecks limits the members that check their way to a node at the same time.
const maxChecks = 8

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
	ctx, cancel := context.WithTimeout(ctx, 3*m.cfg.Timeout) // for three steps
	defer cancel()
	if m.isAlone(ctx, p) && m.couldJoin(ctx, p, from) && m.isRunning(ctx, from) && m.isApart(p, from) {
		m.cfg.Left(p.name)
	}
}

// readmitVisitors is called with the current node list of an Erlang peer. A visitor in it has joined again, maybe while no peer was
// watched. The caller must hold the lock.
func (m *Mesh) readmitVisitors(members []etf.Atom) {
	for _, node := range members {
		if m.cfg.WasVisit(string(node)) {
			m.cfg.Joined(string(node))
		}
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

// couldJoin reports whether p and each Erlang member in the group of another peer could connect to each other.
func (m *Mesh) couldJoin(ctx context.Context, p, other *peer) bool {
	m.mu.Lock()
	members := slices.DeleteFunc(slices.Clone(m.peers.all), func(member *peer) bool {
		return !member.isErlang || !other.lists(etf.Atom(member.name))
	})
	m.mu.Unlock()

	ctx, fail := context.WithCancel(ctx)
	defer fail()
	pace.Each(len(members), maxChecks, func(i int) {
		if !m.couldDial(ctx, p, members[i]) || !m.couldDial(ctx, members[i], p) {
			fail()
		}
	})
	return ctx.Err() == nil
}

// couldDial reports whether p allows another peer, and can reach its port.
func (m *Mesh) couldDial(ctx context.Context, p, other *peer) (could bool) {
	inputs := map[string]any{"Target": etf.Atom(other.name), "Limit": m.cfg.Timeout.Milliseconds()}
	err := evaluate.Program{Files: programs, Name: "dialable.erl"}.Run(ctx, m.callOn(p.name), inputs, &could)
	if err == nil && !could {
		m.cfg.Logger.Debug("a node that has left can't join again", "peer", p.name, "unreachable", other.name)
	}
	return err == nil && could
}

// isRunning reports whether p responds, and isn't shutting down.
func (m *Mesh) isRunning(ctx context.Context, p *peer) bool {
	var status [2]etf.Atom
	err := m.cfg.RPC(ctx, p.name, "init", "get_status", &status)
	return err == nil && status[0] != "stopping"
}
