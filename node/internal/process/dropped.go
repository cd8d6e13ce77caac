package process

import (
	"errors"
	"sync"
	"time"

	"ergo.services/ergo/gen"
)

// CountDropped counts a message to a process that could not be delivered because of err, and warns if the process's queue
// is full. It does nothing if err is nil.
func (t *Table) CountDropped(to gen.PID, err error) {
	if err == nil {
		return
	}
	if !errors.Is(err, gen.ErrProcessMailboxFull) {
		t.Counters.Undelivered.Add(1)
		return
	}
	t.Counters.MailboxFull.Add(1)
	if isNew := t.full.add(to); isNew {
		t.cfg.Logger.Warn("messages dropped because a queue is full", "process", t.label(to))
	}
}

// fullWarningInterval is how often the warning about a full queue is repeated while messages are being dropped.
const fullWarningInterval = time.Minute

// fullQueues is the set of processes whose queue has overflowed in the current interval.
type fullQueues struct {
	mu    sync.Mutex
	began time.Time
	pids  map[gen.PID]bool
}

// add adds a process, and reports whether it is new to the set.
func (q *fullQueues) add(pid gen.PID) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Since(q.began) >= fullWarningInterval {
		q.began = time.Now()
		q.pids = make(map[gen.PID]bool)
	}
	isNew := !q.pids[pid]
	q.pids[pid] = true
	return isNew
}
