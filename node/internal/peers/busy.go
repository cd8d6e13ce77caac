package peers

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gonode/dist"
)

// A connection is busy once it has carried busyCalls calls from the peer, or busyBytes bytes to the peer, within busyTime.
const (
	busyCalls = 100
	busyBytes = 1 << 20
	busyTime  = time.Second
)

// rate detects when a connection becomes busy. It counts calls or bytes in groups, and times each group.
type rate struct {
	busy atomic.Bool
	used atomic.Bool // see Conn.NoteCall

	mu    sync.Mutex
	count int       // size of the current group
	began time.Time // when the group began
}

// add counts n calls or bytes. It returns true once, for the first group that reaches limit within busyTime.
func (r *rate) add(n, limit int) bool {
	if r.busy.Load() {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.count == 0 {
		r.began = time.Now()
	}
	r.count += n
	if r.count < limit {
		return false
	}
	r.count = 0
	if time.Since(r.began) > busyTime {
		return false
	}
	wasBusy := r.busy.Swap(true)
	return !wasBusy
}

// CountCall records that the peer has called a service or an exported function; see Config.Busy. It doesn't block. c may
// be nil.
func (c *Conn) CountCall() {
	if c == nil || c.isSelf {
		return
	}
	c.NoteCall()
	if becameBusy := c.calls.add(1, busyCalls); becameBusy {
		c.startHook(c.Peer.peers.cfg.Busy)
	}
}

// NoteCall makes the next TakeCalled return true. CountCall does so too.
func (c *Conn) NoteCall() {
	if !c.calls.used.Load() { // a load is cheaper than a store
		c.calls.used.Store(true)
	}
}

// TakeCalled reports whether the peer has called this node since the last TakeCalled.
func (c *Conn) TakeCalled() bool { return c.calls.used.Swap(false) }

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
	if becameBusy := c.written.add(n, busyBytes); becameBusy {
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
