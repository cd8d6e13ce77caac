package node

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"gonode/dist"
	"gonode/etf"
	"gonode/node/internal/process"
)

// Stats contains a node's counters since it started. For the counters of a single connection, see [Peer].
type Stats struct {
	Undelivered uint64 // messages from peers to processes that don't exist
	MailboxFull uint64 // messages dropped because the receiver's mailbox was full

	// Lost counts, by destination node, the outgoing messages that were dropped because that node was
	// unreachable. Nodes that have been connected are present even if their count is 0. After the first 500
	// nodes, the rest are counted together as "other". Messages that had been handed to a connection before
	// it was lost are not counted, because they may have arrived.
	Lost map[etf.Atom]uint64

	Refused  uint64 // monitors, links and calls refused because a peer exceeded its limit
	Rejected uint64 // service calls rejected with {error, overloaded}

	// HandshakesIn and HandshakesOut count the handshakes on incoming and outgoing connections by result:
	//
	//   - ok
	//   - yielded: both nodes dialed, and the other connection was kept
	//   - cookie: the cookies differ
	//   - flags: one node lacks a feature that the other requires
	//   - refused: one node rejected the other
	//   - tls: only one node uses TLS, or one rejected the other's certificate
	//   - malformed: the other side is not an Erlang node
	//   - timeout
	//   - closed: a client that hangs up before it has sent a name, such as a TCP probe, isn't counted
	HandshakesIn, HandshakesOut map[string]uint64

	CrowdedOut  uint64 // incoming connections closed because of Config.MaxHandshakes
	Unresolved  uint64 // connection attempts that failed because no address was found
	Unreachable uint64 // connection attempts that failed before a TCP connection was established

	// Reconnects is the number of times a peer other than a visitor has reconnected.
	Reconnects uint64

	Downs map[etf.Atom]uint64 // closed connections, by the reason in the nodedown event

	dist.Stats // totals for all connections, open and closed

	Waiting     int // signals queued for peers that are being dialed
	Dials       int // connection attempts in progress
	Handshaking int // incoming handshakes in progress
	Calls       int // running calls to exported functions

	// Services counts the calls to services, by name. If a service has several functions, finished calls are
	// counted under service:function, while running and waiting calls are counted under the service's name.
	Services  map[string]CallStats
	Functions map[string]CallStats // calls to exported functions, by module:function/arity
	// Outgoing counts the calls made by this program, by the name of the called process or function. Calls to
	// a process without a name are counted under "process".
	Outgoing map[string]CallStats

	CertificateExpires time.Time // when the node's TLS certificate expires; zero if there is none
}

// CallStats counts the calls to a service or a function. After the first 500 names, the rest are counted together under
// "other", as are calls rejected because of Config.MaxCalls. Outgoing calls made with [NoConnect] are not counted, because
// they usually come from monitoring.
type CallStats struct {
	Results map[string]uint64        // finished calls by result: ok, error, panic, overloaded or canceled
	Running int                      // calls that are currently running
	Waiting int                      // calls that are waiting for one of the service's workers
	Time    time.Duration            // total duration of the finished calls, from request to reply
	Within  map[time.Duration]uint64 // cumulative histogram: number of calls that took at most each duration
	Nodes   map[etf.Atom]uint64      // finished calls by caller's node, or by destination node in Outgoing
}

func callStats(byName map[string]process.CallStats) map[string]CallStats {
	converted := make(map[string]CallStats, len(byName))
	for name, stats := range byName {
		converted[name] = CallStats(stats)
	}
	return converted
}

// Stats returns the current counters. They are not read atomically, so they may not add up exactly.
func (n *Node) Stats() Stats {
	connections := n.peers.Totals()
	dropped := &n.processes.Counters
	services := n.processes.Services.Stats()
	n.services.AddLoad(services)
	st := Stats{
		Undelivered: dropped.Undelivered.Load(),
		MailboxFull: dropped.MailboxFull.Load(),
		Lost:        connections.Lost,
		Refused:     dropped.Refused.Load(),
		Rejected:    n.services.Rejected(),
		Unresolved:  n.unresolved.Load(),
		Unreachable: n.unreachable.Load(),
		Reconnects:  connections.Reconnects,
		Downs:       connections.Downs,
		Stats:       connections.Stats,
		Waiting:     connections.Waiting,
		Dials:       int(n.dials.Load()),
		Calls:       n.processes.Jobs.Running(),

		Services:  callStats(services),
		Functions: callStats(n.processes.Functions.Stats()),
		Outgoing:  callStats(n.processes.Outgoing.Stats()),

		CertificateExpires: n.tls.Expires(),
	}
	st.HandshakesIn, st.HandshakesOut, st.CrowdedOut, st.Handshaking = n.peers.Handshakes()
	return st
}

// Unfinished lists the services and exported functions that have running or waiting calls, together with the
// number of calls, as in "markdown: 3, report: 1". It returns "none" if there are no such calls.
func (s Stats) Unfinished() string {
	var calls []string
	for _, all := range []map[string]CallStats{s.Services, s.Functions} {
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if count := all[name].Running + all[name].Waiting; count > 0 {
				calls = append(calls, fmt.Sprintf("%s: %d", name, count))
			}
		}
	}
	return cmp.Or(strings.Join(calls, ", "), "none")
}

// Past summarizes the connection history of a peer.
type Past struct {
	Connects uint64    // number of connections, including the current one; 0 if the node is unknown
	Down     time.Time // when the last connection was closed; zero if none has been
	Reason   etf.Atom  // why the last connection was closed, as in the nodedown event
	Err      error     // the error that closed it; may be nil
}

// Past returns the connection history of the named node. Histories are kept for about 4,000 nodes.
func (n *Node) Past(name string) Past { return Past(n.peers.Past(etf.Atom(name))) }
