package peers

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gonode/dist"
)

// A connection is busy once it has carried busyBytes bytes to the peer within busyTime.
const (
	busyBytes = 1 << 20
	busyTime  = time.Second
)

// rate detects when a connection becomes busy. It counts bytes in groups, and times each group.
type rate struct {
	busy atomic.Bool

	mu    sync.Mutex
	count int       // size of the current group
	began time.Time // when the group began
}

// add counts n bytes. It returns true once, for the first group that reaches busyBytes within busyTime.
func (r *rate) add(n int) bool {
	if r.busy.Load() {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.count == 0 {
		r.began = time.Now()
	}
	r.count += n
	if r.count < busyBytes {
		return false
	}
	r.count = 0
	if time.Since(r.began) > busyTime {
		return false
	}
	wasBusy := r.busy.Swap(true)
	return !wasBusy
}

// NoteCall records that the peer has called a process or an exported function. It doesn't block. c may be nil.
func (c *Conn) NoteCall() {
	if c != nil && !c.called.Load() { // a load is cheaper than a store
		c.called.Store(true)
	}
}

// TakeCalled reports whether NoteCall was called since the last TakeCalled.
func (c *Conn) TakeCalled() bool { return c.called.Swap(false) }

// All returns the dependents, in no particular order.
func (ds *Dependents) All() []Dependent {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	return slices.Collect(maps.Values(ds.open))
}

// countWrite records that n bytes were written to the peer; see Config.SendsMuch.
func (c *Conn) countWrite(n int, large bool) {
	if !large && c.prefersSmallBuffer() {
		return
	}
	if becameBusy := c.written.add(n); becameBusy {
		c.startHook(c.Peer.peers.cfg.SendsMuch)
	}
}

// prefersSmallBuffer reports whether the peer receives small messages fastest with its default buffer. That is so with TLS
// since OTP 29, whose default is 9 KiB: a larger buffer slows them down by a quarter, and only speeds up large messages.
func (c *Conn) prefersSmallBuffer() bool { return c.TLS && c.Hello().Flags.Has(dist.FlagNativeRecords) }

// startHook calls hook in a new goroutine, unless it is nil or the node is stopping.
func (c *Conn) startHook(hook func(*Conn)) {
	ps := c.Peer.peers
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if hook != nil && !ps.stopping {
		ps.tasks.Go(func() { hook(c) }) // exits when the connection closes, at the latest
	}
}

// SinceOTP25 reports whether the peer has the features of an Erlang node of OTP 25 or later. It is true for Go nodes.
func (c *Conn) SinceOTP25() bool {
	flags := c.Hello().Flags
	return flags.IsBEAM() && flags.Has(dist.FlagMandatory25Digest)
}
