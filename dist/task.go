package dist

import (
	"sync"
	"sync/atomic"
	"time"
)

// A signal may start a task, such as the function that answers a call. Starting a goroutine wakes a thread, which takes
// longer than running a small function. So if only the last signal in a batch (the signals from one read) starts a task,
// the receive loop's goroutine runs that task itself:
//
//   - For Conn.Go, a new goroutine takes over the loop at once.
//   - For Conn.Inline, the loop pauses. Another goroutine takes over only if the watchdog finds that the task is slow.

const (
	// inlineLimit is how long an inline task may pause the receive loop, and the interval of the watchdog's checks.
	inlineLimit = time.Millisecond

	// A function that exceeds inlineLimit incurs a time penalty of backoffFactor times the delay it caused. Penalties add
	// up, and the total counts down as time passes. While it exceeds freePenalty, the function is not run inline. As a
	// result, a slow function pauses the loop about 1% of the time, and an occasional OS or GC pause has no effect.
	// maxPenalty caps the total in case the whole program was suspended.
	backoffFactor = 100
	freePenalty   = backoffFactor * 5 * inlineLimit
	maxPenalty    = 10 * time.Second
)

// task is a function that a signal has started.
type task struct {
	run     func()
	backoff *Backoff // nil unless the task is inline
}

// Go runs f in a goroutine, like a go statement. Only the handler of Serve may call it.
//
// If the received signals start no other work, f runs on the goroutine that received them, and a new goroutine takes
// over receiving. This way, f does not have to wait for another thread to wake up.
func (c *Conn) Go(f func()) { c.start(task{run: f}) }

// Inline is like Go, for a function that is expected to return within a millisecond. If the received signals start no
// other work, the receive loop calls f after the handler returns and then carries on, without waking another thread.
// Otherwise, f runs in a new goroutine.
//
// The function may still block, use the connection or call runtime.Goexit. If it runs for more than a millisecond,
// another goroutine takes over the loop. The takeover can take up to about 20 ms if f is computing or is blocked in a
// system call. When such delays add up to more than a few milliseconds, the function is kept out of the loop for a
// while. b records the delays, so pass the same Backoff for every call of a given function.
func (c *Conn) Inline(b *Backoff, f func()) {
	if b.active() {
		c.started++
		c.startFirst()
		go f() // the caller of Inline is responsible for stopping f
		return
	}
	c.start(task{f, b})
}

// Backoff keeps a function out of the receive loops of all connections after it has delayed one; see [Conn.Inline].
// The zero value is ready to use. It is safe for concurrent use, and must not be copied.
type Backoff struct {
	until atomic.Pointer[time.Time] // the end of the penalty; nil if the function has never been slow
}

func (b *Backoff) active() bool {
	until := b.until.Load()
	return until != nil && time.Until(*until) > freePenalty
}

// record adds a penalty if the function has paused a receive loop for inlineLimit or longer.
func (b *Backoff) record(delay time.Duration) {
	if delay < inlineLimit {
		return
	}
	for {
		penalty := backoffFactor * delay
		old := b.until.Load()
		if old != nil {
			penalty += max(time.Until(*old), 0)
		}
		until := time.Now().Add(min(penalty, maxPenalty))
		if b.until.CompareAndSwap(old, &until) {
			return
		}
	}
}

// start holds back the first task of a batch, so that the receive loop can run it. If more tasks follow, each of them,
// including the first, gets its own goroutine.
func (c *Conn) start(t task) {
	c.started++
	if c.started == 1 {
		c.first = t
		return
	}
	c.startFirst()
	go t.run() // the caller of Go or Inline is responsible for stopping the task
}

// startFirst runs the held-back task, if any, in a new goroutine. It is called when the receive loop has other work to do.
func (c *Conn) startFirst() {
	if c.first.run != nil {
		go c.first.run() // the caller of Go or Inline is responsible for stopping the task
		c.first = task{}
	}
}

// receiveOn continues the receive loop until the connection ends or another goroutine takes over.
func (c *Conn) receiveOn(r *reader) {
	for {
		c.writeGathered()
		t := c.receive(r)
		if t.run == nil { // the connection has ended
			return
		}
		if t.backoff == nil {
			go c.receiveOn(r) // exits when the connection closes
			t.run()
			return
		}
		ownsLoop := c.runInline(r, t)
		if !ownsLoop {
			return
		}
	}
}

// runInline runs a task under the watchdog. It reports whether the calling goroutine still owns the receive loop.
func (c *Conn) runInline(r *reader, t task) (ownsLoop bool) {
	w := &c.watchdog
	if w.takeOver == nil {
		w.takeOver = func() { c.receiveOn(r) }
	}
	id := w.begin(t.backoff)
	returned := false
	defer func() {
		ownsLoop = w.end(id)
		if ownsLoop && !returned { // the task has called runtime.Goexit
			go c.receiveOn(r) // exits when the connection closes
		}
	}()
	t.run()
	returned = true
	return
}

// watchdog takes the receive loop away from an inline task that runs for too long. The task's goroutine (in w.end) and the
// timer's goroutine (in w.check) race to clear w.running, and the winner continues the loop.
//
// Setting a timer for each task would cost as much as starting a goroutine, because both wake a thread. So the timer keeps
// running as long as tasks arrive, and stops only after an idle interval.
type watchdog struct {
	takeOver func() // runs the receive loop; set before the first call of begin

	mu      sync.Mutex
	timer   *time.Timer
	armed   bool      // the timer is running
	last    uint64    // ID of the latest task
	checked uint64    // value of last at the previous check
	running *Backoff  // the Backoff of the task that is pausing the loop, or nil
	began   time.Time // when the latest task began
}

// begin is called before a task runs. It returns an ID to pass to w.end.
func (w *watchdog) begin(b *Backoff) (id uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last++
	w.running = b
	w.began = time.Now()
	switch {
	case w.armed:
	case w.timer == nil:
		w.timer = time.AfterFunc(inlineLimit, w.fire)
	default:
		w.timer.Reset(inlineLimit)
	}
	w.armed = true
	return w.last
}

// end is called after a task. It returns false if another goroutine has taken over the loop.
func (w *watchdog) end(id uint64) (ownsLoop bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running == nil || w.last != id {
		return false
	}
	w.resume()
	return true
}

// resume records how long the task has paused the loop, and marks the pause as over. The caller holds mu.
func (w *watchdog) resume() {
	w.running.record(time.Since(w.began))
	w.running = nil
}

// fire runs in a goroutine of its own when the timer expires.
func (w *watchdog) fire() {
	if w.check() {
		w.takeOver()
	}
}

// check reports whether the running task has exceeded inlineLimit, in which case the caller must take over the loop.
// Otherwise, it restarts the timer, unless no task has run since the previous check.
func (w *watchdog) check() (ownsLoop bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	next := inlineLimit
	if w.running != nil {
		next -= time.Since(w.began)
	}
	idle := w.running == nil && w.last == w.checked
	w.checked = w.last
	switch {
	case next <= 0:
		w.resume()
		w.armed = false
		return true
	case idle:
		w.armed = false
	default:
		w.timer.Reset(next)
	}
	return false
}
