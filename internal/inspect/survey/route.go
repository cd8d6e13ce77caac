package survey

import (
	"context"
	"errors"
	"slices"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/etf"
	"gonode/internal/inspect/health"
	"gonode/node"
)

// route returns the node to which we send the queries for a member, or "" if there is no gateway. The caller must hold the
// lock.
//
// An Erlang gateway relays all queries. A Go gateway can't, so we connect to each of its peers. If that fails, another
// peer relays the queries.
func (s *Survey) route(name string) string {
	if s.gateway != "" && s.ignoresRelayedQueries(name) {
		return name
	}
	gateway := s.nodes[s.gateway]
	if gateway == nil || !gateway.Foreign {
		return s.gateway
	}
	if n := s.nodes[name]; n == nil || !n.needsRelay {
		return name
	}
	for _, peer := range gateway.Sees {
		if relay := s.nodes[peer]; relay != nil && relay.canRelayTo(name) {
			return peer
		}
	}
	return name
}

// ignoresRelayedQueries reports whether our own handshake with a member has shown that it isn't a BEAM. Relayed queries may
// time out on such a node, whereas our own fail at once. The caller must hold the lock.
func (s *Survey) ignoresRelayedQueries(name string) bool {
	n := s.nodes[name]
	if n == nil || !n.Opaque || n.needsRelay {
		return false
	}
	return s.cfg.Node.PeerLacks(name, dist.FlagSpawn)
}

// handshakeTime limits how long explainSilence delays a pulse. The attempt to connect continues afterwards.
const handshakeTime = time.Second

// explainSilence returns the error for a relayed query that has timed out: errSilent, or dist.ErrUnsupported if the member
// isn't a BEAM. An Erlang gateway doesn't reveal the flags of its peers, so explainSilence connects to the member.
func (s *Survey) explainSilence(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	if err := s.cfg.Node.Connect(ctx, name); err != nil {
		return errSilent
	}
	if s.cfg.Node.PeerLacks(name, dist.FlagSpawn) {
		return dist.ErrUnsupported
	}
	return errSilent
}

// routeTo is like route, but takes the lock.
func (s *Survey) routeTo(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.route(name)
}

// canRelayTo reports whether n is a responsive Erlang node that is connected both to us and to the named node.
func (n *member) canRelayTo(name string) bool {
	if !n.isErlang() || n.needsRelay || !n.silentSince.IsZero() {
		return false
	}
	return slices.Contains(n.Sees, name)
}

// openRoute makes sure that queries can be sent to a member. If they can't, it records why, and returns false.
//
// Connecting isn't left to the first query, whose timeout wouldn't tell a node that hangs from one behind a firewall.
func (s *Survey) openRoute(ctx context.Context, name string) bool {
	if s.routeTo(name) != name {
		return true
	}
	begin := time.Now()
	isDue := false
	s.with(name, func(n *member) { isDue = !begin.Before(n.nextPulse) })
	if !isDue {
		return false
	}
	err := s.cfg.Node.Connect(ctx, name)
	if ctx.Err() != nil {
		return false
	}
	s.with(name, func(n *member) { n.needsRelay = err != nil })
	if err == nil || s.routeTo(name) != name {
		return true
	}
	s.with(name, func(n *member) { n.recordConnectError(err, begin) })
	return false
}

// recordConnectError records that an attempt to connect to a peer of a Go gateway has failed.
func (n *member) recordConnectError(err error, begin time.Time) {
	now := time.Now()
	if errors.Is(err, handshake.ErrTimeout) { // its host has accepted the connection, so the node itself hangs
		n.recordSilence(begin, now, false)
		return
	}
	cause := err.Error()
	if failed, ok := errors.AsType[*node.ConnectError](err); ok {
		cause, _ = failed.Advice()
	}
	reason := "a Go node can't relay queries, and gonode can't connect to this node from here: " + cause
	n.Record(health.Outcome{State: health.Failed, Reason: reason}, health.QueryPulse)
	n.nextPulse = now.Add(4 * now.Sub(begin)) // a slow attempt delays the pulses of all members
}

// GoPeers returns the peers of a Go node, as its event server lists them. Unlike nodes(), that also works if the Go node is
// hidden. It fails if the node has no event server with the default name.
func GoPeers(ctx context.Context, from *node.Node, name string) (visible, hidden []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, pulseTime)
	defer cancel()
	list := func(nodeType gen.Atom, names *[]string) error {
		server := gen.ProcessID{Name: eventServer, Node: gen.Atom(name)}
		options := etf.List{etf.Tuple{gen.Atom("node_type"), nodeType}}
		return from.Call(ctx, server, etf.Tuple{gen.Atom("members"), options}, names)
	}
	if err := list("visible", &visible); err != nil {
		return nil, nil, err
	}
	if err := list("hidden", &hidden); err != nil {
		return nil, nil, err
	}
	return visible, hidden, nil
}
