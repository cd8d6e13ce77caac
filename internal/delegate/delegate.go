// Package delegate chooses the Erlang nodes that act for a Go node, for packages global and phoenix. It has three rules:
//
//   - Visible nodes come first. A hidden node doesn't share its global names or presences with the cluster, so it is used
//     only if no visible node is suitable.
//   - Among those, the node that has been connected longest comes first, because a node that has just started may not
//     have joined the cluster yet.
//   - A node that doesn't respond loses its turn, so that a hung node delays the others only briefly.
package delegate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"gonode/internal/util/pace"
	"gonode/node"
)

const (
	// headStart is how long a node may take to respond before it loses its turn.
	headStart = 250 * time.Millisecond

	// patience is how long a search waits for a node that it can do without.
	patience = time.Second
)

// A Verdict tells a search how to continue after a node's response.
type Verdict int

// The verdicts.
const (
	Unsuitable Verdict = iota // the node can't act for this one
	Continue                  // the node is suitable, but the other nodes are needed too
	Done                      // the search is over
)

// A Search queries connected nodes, and passes their responses on in the order of preference.
type Search[T any] struct {
	// Nodes returns the candidates. It is called repeatedly, so a node that connects during the search takes part.
	Nodes func() []node.Peer

	// Query runs concurrently for several nodes, and its result may be discarded, so it must not change anything.
	Query func(ctx context.Context, peer node.Peer) (T, error)

	// Use receives the result of each query, in the goroutine that has called Run.
	Use func(peer node.Peer, response T, err error) Verdict

	// Once a node has proved suitable, the search can end without the nodes that don't respond. Skipped, if it isn't nil, is
	// called when it does.
	Skipped func()
}

// Run searches until Use returns Done, or all nodes have responded or been skipped. It fails only if ctx is done first.
func (s Search[T]) Run(ctx context.Context) error {
	found, err := s.among(ctx, false)
	if err == nil && !found {
		_, err = s.among(ctx, true)
	}
	return err
}

// among searches either the hidden or the visible nodes, and reports whether any was suitable.
func (s Search[T]) among(ctx context.Context, hidden bool) (found bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	q := &queries[T]{
		query:     s.Query,
		started:   make(map[uint64]bool),
		pending:   make(map[uint64]bool),
		responses: make(chan response[T]),
	}
	// With a short deadline, most of the time must remain for the node that responds.
	turn := pace.Limit(ctx, headStart, 4)
	skipAt := time.Now().Add(pace.Limit(ctx, patience, 4))
	for {
		next := slices.DeleteFunc(s.Nodes(), func(p node.Peer) bool { return p.Hidden != hidden || q.started[p.ConnectionID] })
		if len(next) == 0 && len(q.pending) == 0 {
			return found, nil
		}
		if found && len(next) == 0 && !time.Now().Before(skipAt) {
			if s.Skipped != nil {
				s.Skipped()
			}
			return true, nil
		}
		if len(q.started) == 0 { // the first node is usually the only one that is needed
			next = []node.Peer{slices.MinFunc(next, byPreference)}
		}
		responses := q.round(ctx, next, turn)
		if ctx.Err() != nil {
			return found, context.Cause(ctx)
		}
		for _, r := range responses {
			switch s.Use(r.peer, r.value, r.err) {
			case Done:
				return true, nil
			case Continue:
				found = true
			}
		}
	}
}

func byPreference(a, b node.Peer) int {
	return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Name, b.Name))
}

// queries holds the queries of a search, by connection ID.
type queries[T any] struct {
	query     func(ctx context.Context, peer node.Peer) (T, error)
	started   map[uint64]bool
	pending   map[uint64]bool
	responses chan response[T]
}

type response[T any] struct {
	peer  node.Peer
	value T
	err   error
}

// round queries the peers, and waits up to limit for their responses. The result, which is sorted by preference, includes
// late responses from earlier rounds.
func (q *queries[T]) round(ctx context.Context, peers []node.Peer, limit time.Duration) (responses []response[T]) {
	for _, peer := range peers {
		q.start(ctx, peer)
	}
	isPending := func(p node.Peer) bool { return q.pending[p.ConnectionID] }
	timeout := time.After(limit)
	for waiting := true; waiting; {
		select {
		case r := <-q.responses:
			delete(q.pending, r.peer.ConnectionID)
			responses = append(responses, r)
			waiting = slices.ContainsFunc(peers, isPending)
		case <-timeout:
			waiting = false
		case <-ctx.Done():
			waiting = false
		}
	}
	slices.SortFunc(responses, func(a, b response[T]) int { return byPreference(a.peer, b.peer) })
	return responses
}

func (q *queries[T]) start(ctx context.Context, peer node.Peer) {
	q.started[peer.ConnectionID] = true
	q.pending[peer.ConnectionID] = true
	go func() { // exits when the search is over, at the latest
		value, err := q.query(ctx, peer)
		select {
		case q.responses <- response[T]{peer, value, err}:
		case <-ctx.Done():
		}
	}()
}
