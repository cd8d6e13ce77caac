package pg

import (
	"context"
	"time"

	"gonode/dist"
	"gonode/etf"
	"gonode/events"
	"gonode/node"
)

// This file finds the scopes of other nodes. To query a node, a scope monitors its own name there, and sends a discover
// message. The response is either a member list or, if the node has no such scope, the monitor's Down message.
//
// A scope that starts later introduces itself, except that Erlang's does so only to nodes(). So an Erlang node that sees this
// node as hidden is polled. The next query always waits for the last response, because a slow or distant scope would otherwise
// have to send its whole member list for each of them.

// search is the state of the search for a node's scope. It ends when that scope has sent its members.
type search struct {
	query *query      // nil between two polls
	next  *time.Timer // starts the next poll; may be nil
	lost  time.Time   // when the node's previous scope exited; may be zero
}

// query is a request for a node's members that has had no response yet.
type query struct {
	monitor  etf.Ref
	deadline time.Time     // when Sync stops waiting for it
	done     chan struct{} // closed when the node has responded or disconnected
}

// syncTimeout is how long Sync waits for a node's response.
const syncTimeout = time.Second

// A member is most likely to start its scope while it boots, or just after the scope has exited. So the time between two
// polls is the time since then, divided by pollsPerAge.
const (
	pollsPerAge     = 150
	minPollInterval = 10 * time.Millisecond
	maxPollInterval = time.Second
)

// Sync waits until the scope has the groups of all nodes that are connected now. Call it before [Scope.Members] or
// [Scope.Groups] if the scope has just been opened, or a node has just been connected. [Scope.Watch] calls it by itself.
//
// A node that doesn't run the scope delays Sync by one round trip. A node that doesn't respond is skipped after a second, and
// doesn't delay later calls. Sync fails only if ctx is done or the scope is closed.
func (s *Scope) Sync(ctx context.Context) error {
	for _, q := range s.queryUnknown() {
		select {
		case <-q.done:
		case <-time.After(time.Until(q.deadline)):
		case <-ctx.Done():
			return ctx.Err()
		case <-s.ctx.Done():
		}
	}
	if s.ctx.Err() != nil {
		return ErrClosed
	}
	return nil
}

// queryUnknown queries the connected nodes whose members are unknown.
func (s *Scope) queryUnknown() (queries []*query) {
	nodes := s.node.Nodes()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range nodes {
		name := etf.Atom(n.Name)
		if p := s.peers[name]; p != nil && p.isListed {
			continue
		}
		if q := s.query(name); q != nil {
			queries = append(queries, q)
		}
	}
	return queries
}

// findPeers tells the scope's process about each node that connects, until the scope stops.
func (s *Scope) findPeers() {
	for ev := range s.node.Events().Subscribe(s.ctx, events.Visitors()).All() {
		if up, ok := ev.(events.NodeUp); ok {
			_ = s.box.Send(s.ctx, s.box.PID(), etf.Atom(up.Node)) // an error only means that the scope has stopped
		}
	}
}

// The methods below are called with the lock held.

// query asks a node for its members, unless it has yet to respond to an earlier query. It returns the query in progress, or nil
// if the node can't be asked.
func (s *Scope) query(node etf.Atom) *query {
	if earlier := s.searches[node]; earlier != nil && earlier.query != nil {
		return earlier.query
	}
	lost := s.endSearch(node)
	if s.node.PeerLacks(string(node), dist.FlagSpawn) { // a C or Java node has no scope, and may not expect the message
		return nil
	}
	// The monitor comes first, so that a scope that starts between the two signals doesn't leave the query unanswered.
	monitor, err := s.box.Monitor(s.ctx, etf.ProcessID{Name: s.name, Node: node})
	if err != nil { // the node has disconnected, or this scope has stopped
		return nil
	}
	q := &query{monitor: monitor, deadline: time.Now().Add(syncTimeout), done: make(chan struct{})}
	s.searches[node] = &search{query: q, lost: lost}
	s.discover(node)
	return q
}

// handleNoScope handles the Down message of a query's monitor.
func (s *Scope) handleNoScope(node etf.Atom, monitor etf.Ref) {
	if current := s.searches[node]; current != nil && current.query != nil && current.query.monitor == monitor {
		lost := s.endSearch(node)
		s.pollLater(node, lost)
	}
}

// handleLostScope starts to search for the successor of a node's scope.
func (s *Scope) handleLostScope(node etf.Atom) {
	if current := s.searches[node]; current != nil && current.query != nil {
		current.lost = time.Now()
		return
	}
	s.endSearch(node)
	s.pollLater(node, time.Now())
}

// pollLater schedules the next query for a node that has no search, unless a new scope there would introduce itself. lost is as
// in search.
func (s *Scope) pollLater(node etf.Atom, lost time.Time) {
	n, isConnected := s.node.Peer(string(node))
	if !isConnected || s.introducesItself(n) {
		return
	}
	waiting := &search{lost: lost}
	waiting.next = time.AfterFunc(pollInterval(n, lost), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.searches[node] == waiting {
			s.poll(node)
		}
	})
	s.searches[node] = waiting
}

// poll queries a node again, if it is an Erlang node. Others, such as Python nodes, may log each query.
func (s *Scope) poll(node etf.Atom) {
	if n, _ := s.node.Peer(string(node)); n.Erlang {
		s.query(node)
		return
	}
	s.pollLater(node, s.endSearch(node)) // it may not have shown that yet
}

// introducesItself reports whether a scope that starts on n is known to contact this node. Every Go scope does.
func (s *Scope) introducesItself(n node.Peer) bool {
	return n.Flags.Has(dist.FlagPublished) || !s.node.PeerLacks(n.Name, dist.FlagMember)
}

// pollInterval returns the time until the next query for n. lost is as in search.
func pollInterval(n node.Peer, lost time.Time) time.Duration {
	if n.Hidden { // probably a shell or a tool
		return maxPollInterval
	}
	age := min(time.Since(n.Since), time.Since(lost))
	return min(max(age/pollsPerAge, minPollInterval), maxPollInterval)
}

// endSearch ends the search for a node's scope, if there is one, and returns its field lost.
func (s *Scope) endSearch(node etf.Atom) (lost time.Time) {
	ended := s.searches[node]
	if ended == nil {
		return time.Time{}
	}
	delete(s.searches, node)
	if ended.next != nil {
		ended.next.Stop()
	}
	if q := ended.query; q != nil {
		s.box.Demonitor(q.monitor)
		close(q.done)
	}
	return ended.lost
}
