package dist

import (
	"sync/atomic"
	"time"
)

// The Go runtime's monitor thread, sysmon, sleeps while the program is idle. The next ordinary system call wakes it, and it
// goes back to sleep soon afterwards. A node that answers one call after the other would pay for that with every call, and it
// costs more than a small function. Raw system calls don't wake sysmon, but no goroutine is preempted while it sleeps.
//
// However, sysmon never sleeps past the program's next timer. So a busy connection keeps a short timer running, and uses raw
// calls only until that timer expires.

const (
	// rawTime is how long a period of raw calls lasts, and therefore how long sysmon may oversleep.
	rawTime = 5 * time.Millisecond

	// A connection is busy after busyReads reads without a pause of more than maxPause. The signals of an occasional call
	// don't amount to that, because the timer would then cost more than it saves.
	busyReads = 8
	maxPause  = 2 * time.Millisecond
)

// rawPeriod decides when a connection may use raw system calls. The zero value is ready to use.
type rawPeriod struct {
	active atomic.Bool // the timer is running

	// Only the receive loop uses these fields.
	timer    *time.Timer
	lastRead time.Time
	reads    int // since the last pause, up to busyReads
}

// noteRead begins a period if the connection is busy. Call it right after a read has returned data. Either that read has
// woken sysmon, or the previous timer has, and sysmon doesn't go back to sleep while the caller is running.
func (p *rawPeriod) noteRead() {
	now := time.Now()
	if now.Sub(p.lastRead) > maxPause {
		p.reads = 0
	}
	p.lastRead = now
	p.reads = min(p.reads+1, busyReads)
	if p.reads < busyReads || p.active.Load() {
		return
	}
	p.active.Store(true)
	if p.timer == nil {
		p.timer = time.AfterFunc(rawTime, func() { p.active.Store(false) })
		return
	}
	p.timer.Reset(rawTime)
}
