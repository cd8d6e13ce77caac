package survey

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"gonode/internal/inspect/health"
	"gonode/internal/util/pace"
)

const (
	compareInterval = 20 * time.Second // between comparisons
	followInterval  = 10 * time.Second // between comparisons while a difference is being confirmed

	// Examine can't wait for health.DifferenceTime. It observes a difference for this long, which is enough for most joins.
	briefObservation = 8 * time.Second
	briefInterval    = 2 * time.Second
)

// A comparison queries all nodes at the same time, and finds out how they differ. Unlike that of a job, the result of one node
// means nothing without the others. A comparison returns for how long the oldest difference has been seen, and whether there is any.
type comparison func(context.Context) (age time.Duration, differs bool)

// observationTime returns how long a difference must last to be reported.
func (s *Survey) observationTime() time.Duration {
	if s.singleRun {
		return briefObservation
	}
	return health.DifferenceTime
}

// keepComparing runs a comparison until ctx is done, or until Examine has seen enough. In that case, it calls finish with
// the lock held.
func (s *Survey) keepComparing(ctx context.Context, compare comparison, finish func()) {
	select {
	case <-s.found:
	case <-ctx.Done():
	}
	for round := 0; ctx.Err() == nil; round++ {
		age, differs := compare(ctx)
		if ctx.Err() != nil {
			return
		}
		isConfirming := differs && age < s.observationTime()
		// A busy cluster always has new differences, so Examine only follows those of the first round.
		isFromFirstRound := age >= time.Duration(round)*briefInterval
		switch {
		case s.singleRun && isConfirming && isFromFirstRound:
			pause(ctx, briefInterval, nil)
		case s.singleRun:
			s.mu.Lock()
			finish()
			s.mu.Unlock()
			pace.Signal(s.updated)
			return
		case isConfirming:
			pause(ctx, followInterval, nil)
		default:
			pace.Signal(s.updated)
			pause(ctx, compareInterval, nil)
		}
	}
}

// queryEach calls query for all nodes concurrently. It returns the results, and adds the errors to failures.
func queryEach[T any](nodes []string, failures map[string]error, query func(node string, result *T) error) map[string]*T {
	results := map[string]*T{}
	var mu sync.Mutex
	pace.Each(len(nodes), maxConcurrent, func(i int) {
		result := new(T)
		err := query(nodes[i], result)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			failures[nodes[i]] = err
			return
		}
		results[nodes[i]] = result
	})
	return results
}

// isComparable reports whether n is an Erlang node that is connected, and isn't shutting down.
func (n *member) isComparable() bool { return n.isErlang() && n.Missing == "" && n.Ending == "" }

// compareRows counts the rows of Mnesia's tables.
func (s *Survey) compareRows(ctx context.Context) (age time.Duration, differs bool) {
	var nodes []string
	s.mu.Lock()
	for name, n := range s.nodes {
		mayRunMnesia := n.Scan == nil || n.Scan.Database != nil
		if n.isComparable() && n.silentSince.IsZero() && mayRunMnesia {
			nodes = append(nodes, name)
		}
	}
	s.mu.Unlock()

	copies := queryEach(nodes, map[string]error{}, func(node string, result *health.Copies) error {
		return s.evaluate(ctx, node, 0, program("rows"), nil, result)
	})
	if ctx.Err() != nil {
		return 0, false
	}
	maps.DeleteFunc(copies, func(_ string, c *health.Copies) bool { return c.Origin == "" })

	s.mu.Lock()
	defer s.mu.Unlock()
	for name, n := range s.nodes {
		n.Copies = copies[name]
		// A split must be known before another problem pages with a remedy that restarts a node.
		if n.Copies != nil && n.Scan != nil && n.Scan.Database != nil && !n.Scan.Database.Raft {
			n.rescan = n.rescan || !slices.Equal(n.Copies.Running, n.Scan.Database.Running)
		}
	}
	s.rows.Update(time.Now(), copies)
	return s.rows.Oldest()
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
