package serve

import (
	"context"
	"maps"
	"slices"

	"gonode/internal/util/safe"
)

// A round groups tasks by when they arrived. A drain waits for the earlier round, and then for the one that arrived
// meanwhile. It doesn't wait for late tasks, so a steady sender can't keep the node alive.
type round uint8

const (
	earlier   round = iota // arrived before the drain, or continues such work
	meanwhile              // arrived while the drain was waiting for the earlier round
	late
)

// roundOf returns the round of a task that has just arrived. It must run on the goroutine that delivers the task, which for
// a local task is the sender's.
func (r *Registry) roundOf(t *task) round {
	if !r.cfg.Processes.Drainer.Draining() {
		return earlier
	}
	isLocal := t.conn() == nil || t.conn().IsSelf()
	switch {
	case t.call != nil && !isLocal: // it gets this far only if its monitor was accepted before the drain
		return earlier
	case !r.cutoff.Load():
		return meanwhile
	case isLocal && t.call == nil && r.drains.Load() == 0: // the program is cleaning up, and Shutdown will drain again
		return earlier
	case isLocal && safe.Inside((*serviceProcess).runAwaited): // a task is passing on its work
		return earlier
	}
	return late
}

// runAwaited runs a task that isn't late. roundOf looks for it on the stack, because functions need not pass on a context.
func (s *serviceProcess) runAwaited(t *task) { s.run(t) }

// Drain calls process.Drainer.Drain, and makes it wait for all tasks that are not late.
func (r *Registry) Drain(ctx context.Context) error {
	r.drains.Add(1)
	defer r.drains.Add(-1)
	return r.cfg.Processes.Drainer.Drain(ctx, func() bool {
		if r.Busy() {
			return false
		}
		r.cutoff.Store(true)
		return !r.Busy()
	})
}

// Busy reports whether any service has work that a drain is waiting for.
func (r *Registry) Busy() bool { return len(r.Unfinished()) > 0 }

// Unfinished counts the calls, messages and streams that a drain is waiting for, by service. It omits idle services.
func (r *Registry) Unfinished() map[string]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := make(map[string]int)
	for s := range r.all {
		if n := s.unfinished(); n > 0 {
			counts[string(s.name)] += n
		}
	}
	return counts
}

// unfinished returns the number of running or queued tasks and open streams that a drain is waiting for.
func (s *serviceProcess) unfinished() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := earlier
	if s.registry.cutoff.Load() {
		last = meanwhile
	}
	n := s.schedule.count(last)
	for st := range s.streams {
		if st.task.ended && st.task.round <= last { // a stream that still occupies a worker has already been counted
			n++
		}
	}
	if len(s.schedule.lanes) > 0 { // a blocked reply no longer counts as a task
		n = max(n, 1)
	}
	return n
}

// Close returns when the services have logged the work that they discard. Call it after stopping their processes, because
// Ergo doesn't wait for serviceTarget.Ended.
func (r *Registry) Close() {
	r.mu.Lock()
	all := slices.Collect(maps.Keys(r.all))
	r.mu.Unlock()
	for _, s := range all {
		s.discarded.Do(s.discard)
	}
}
