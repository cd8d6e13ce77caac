package serve

import (
	"context"
	"maps"
	"slices"

	"gonode/internal/util/safe"
)

// A round groups tasks by when they arrived. A drain waits for the earlier round, then for the one that arrived meanwhile,
// and for the work that these pass on, which forms the following rounds. It doesn't wait for late tasks, so a steady sender
// can't keep the node alive.
type round uint8

const (
	earlier   round = 0 // arrived before the drain
	meanwhile round = 1 // arrived while the drain was waiting for the earlier round

	// lastRound ends the drain if steady senders take turns, so that some work is always running. Each round
	// can then take as long as one of their jobs.
	lastRound = meanwhile + 2
	late      = lastRound + 1
)

// pressure describes how a service copes with the local casts that arrive after the cutoff. It only rises until the
// service's inbox is empty.
type pressure uint8

const (
	keepingUp pressure = iota

	// A service is behind if it receives a cast while tasks of another round are still queued. That is what a steady
	// sender looks like, so the service's own work isn't taken for the origin of further casts.
	behind

	// A service is overloaded if it is behind, and no other work explains a cast. Further casts to it are late.
	overloaded
)

// roundOf returns the round of a task that has just arrived. It must run on the goroutine that delivers the task, which for
// a local task is the sender's. The caller must not hold mu.
func (s *serviceProcess) roundOf(t *task) round {
	r := s.registry
	if !r.cfg.Processes.Drainer.Draining() {
		return earlier
	}
	s.relieve()
	isCall := t.call != nil
	switch {
	case isCall && !t.isLocal(): // it gets this far only if its monitor was accepted before the drain
		return earlier
	case !r.cutoff.Load():
		return meanwhile
	case !t.isLocal():
		return late
	case !isCall && r.drains.Load() == 0: // the program is cleaning up, and Shutdown will drain again
		return earlier
	case safe.Inside((*serviceProcess).runAwaited):
		return min(r.nextRound(), lastRound)
	case isCall: // if awaited work has made the call, the drain waits for that work anyway
		return late
	}
	return s.roundOfLocalCast()
}

// runAwaited runs a task that isn't late. What its function sends from this goroutine is always awaited, and roundOf has to
// look at the stack for that. No state can tell a service that works off a queue by casting to itself from one that a
// steady sender overloads, and functions need not pass on their context.
func (s *serviceProcess) runAwaited(t *task) { s.run(t) }

// roundOfLocalCast returns the round of a cast from an unknown goroutine. The cast belongs to the awaited work that is in
// progress, if there is any.
func (s *serviceProcess) roundOfLocalCast() round {
	next := s.registry.nextRound()
	switch s.raisePressure(next) {
	case overloaded:
		return late
	case behind:
		next = s.registry.nextRound() // without this service
		if next == late {
			s.markOverloaded()
		}
	}
	return next
}

// nextRound returns the round that follows the oldest work in progress, or late if there is no such work.
func (r *Registry) nextRound() round {
	r.mu.Lock()
	defer r.mu.Unlock()
	oldest := lastRound
	for s := range r.all {
		oldest = min(oldest, s.oldestRound())
	}
	return max(oldest, meanwhile) + 1
}

// oldestRound returns the first round in which the service has work. It returns late if the service isn't keeping up.
func (s *serviceProcess) oldestRound() round {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pressure != keepingUp {
		return late
	}
	for r := range late {
		if s.workUpTo(r) > 0 {
			return r
		}
	}
	return late
}

// raisePressure records the arrival of a cast that would join the given round, and returns the resulting pressure.
func (s *serviceProcess) raisePressure(next round) pressure {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.schedule.inbox.first
	if first == nil || first.round == earlier { // after the cutoff, that round holds the casts of a program that cleans up
		return s.pressure
	}
	if first.round < next || first.round == late {
		s.pressure = max(s.pressure, behind)
	}
	return s.pressure
}

func (s *serviceProcess) markOverloaded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pressure = overloaded
}

// relieve resets the pressure if the service has caught up.
func (s *serviceProcess) relieve() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.schedule.inbox.first == nil {
		s.pressure = keepingUp
	}
}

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
		last = lastRound
	}
	n := s.workUpTo(last)
	if len(s.schedule.lanes) > 0 { // a blocked reply no longer counts as a task
		n = max(n, 1)
	}
	return n
}

// workUpTo returns the number of running or queued tasks and open streams in all rounds up to last. The caller holds mu.
func (s *serviceProcess) workUpTo(last round) int {
	n := s.schedule.count(last)
	for st := range s.streams {
		if st.task.ended && st.task.round <= last { // a stream that still occupies a worker has already been counted
			n++
		}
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
