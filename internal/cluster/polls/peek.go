package polls

import (
	"context"
	"time"

	"gonode/internal/util/pace"
)

const (
	// peekTime limits a peek, which delays the next poll. It covers an epmd query with a round trip of 400 ms.
	peekTime = time.Second

	// maxPause is the longest delay at which peeks gain enough over polls.
	maxPause = 2500 * time.Millisecond
)

// StartPeeks tells the loops that applications wait for their results. Until then, they have no regular peeks.
func (t *Tracker) StartPeeks() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isAwaited {
		return
	}
	t.isAwaited = true
	for l := range t.loops {
		pace.Signal(l.awaited)
	}
}

// Scan makes every loop scan for new nodes now, whatever its interval is.
func (t *Tracker) Scan() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for l := range t.loops {
		pace.Signal(l.scan)
	}
}

// Scans receives a value when the loop should scan for new nodes. [Loop.Wait] reads it.
func (l *Loop) Scans() <-chan struct{} { return l.scan }

// IsAwaited reports whether [Tracker.StartPeeks] has been called.
func (l *Loop) IsAwaited() bool {
	l.tracker.mu.Lock()
	defer l.tracker.mu.Unlock()
	return l.tracker.isAwaited
}

// SharedPause returns the delay before the next peek of a loop that queries epmd, or zero for none. The more of a strategy's loops
// want peeks, the longer it is.
func (l *Loop) SharedPause(wantsPeeks bool) time.Duration {
	t := l.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	if !wantsPeeks {
		delete(t.sharing, l)
		return 0
	}
	t.sharing[l] = true
	pause := Pause(len(t.sharing))
	if !t.isAwaited || pause > maxPause {
		return 0
	}
	now := time.Now()
	return t.beat.Next(now, pause).Sub(now)
}

// Wait waits until the next poll is due or hurried, or ctx is done. Meanwhile, it calls peek after each pause that isn't zero, and
// scan on request. It returns early if either returns true.
func (l *Loop) Wait(ctx context.Context, due <-chan time.Time, pause func() time.Duration, peek, scan func(context.Context) bool) {
	for isDone := false; !isDone; {
		var paused <-chan time.Time
		if delay := pause(); delay > 0 {
			paused = time.After(delay)
		}
		select {
		case <-paused:
			peeking, cancel := context.WithTimeout(ctx, peekTime)
			isDone = peek(peeking)
			cancel()
		case <-l.scan:
			isDone = scan(ctx)
		case <-l.awaited: // the pause has changed
		case <-due:
			return
		case <-l.hurry:
			return
		case <-ctx.Done():
			return
		}
	}
}
