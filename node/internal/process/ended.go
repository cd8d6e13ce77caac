package process

import (
	"sync"

	"ergo.services/ergo/gen"
)

// endedMonitors remembers monitors that have ended before a call has used them. The request of such a call may still be on
// its way, for as long as the caller's node needs to send it. Most of these monitors belong to no call, so only the latest
// ones are kept. The zero value is empty, and safe for concurrent use.
type endedMonitors struct {
	mu           sync.Mutex
	newer, older map[gen.Ref]struct{}
}

// keptMonitors is the number of monitors that endedMonitors remembers at least. It keeps up to twice as many.
const keptMonitors = 10_000

func (e *endedMonitors) add(monitor gen.Ref) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.newer == nil || len(e.newer) == keptMonitors {
		e.older, e.newer = e.newer, make(map[gen.Ref]struct{})
	}
	e.newer[monitor] = struct{}{}
}

// take forgets a monitor, and reports whether it was remembered.
func (e *endedMonitors) take(monitor gen.Ref) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	_, isNew := e.newer[monitor]
	_, isOld := e.older[monitor]
	delete(e.newer, monitor)
	delete(e.older, monitor)
	return isNew || isOld
}
