package peers

import (
	"sync"
	"sync/atomic"
	"time"

	"gonode/dist"
)

// A connection is busy once it has carried busyCalls calls within busyTime.
const (
	busyCalls = 100
	busyTime  = time.Second
)

// callRate detects when a connection becomes busy. It times the calls in groups of busyCalls.
type callRate struct {
	busy atomic.Bool

	mu    sync.Mutex
	calls int       // number of calls in the current group
	began time.Time // when the group's first call arrived
}

// add counts a call. It returns true once, for the call that makes the connection busy.
func (r *callRate) add() bool {
	if r.busy.Load() {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.calls == 0 {
		r.began = time.Now()
	}
	r.calls = (r.calls + 1) % busyCalls
	if r.calls > 0 || time.Since(r.began) > busyTime {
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
	if becameBusy := c.calls.add(); !becameBusy {
		return
	}
	ps := c.Peer.peers
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.cfg.Busy != nil && !ps.stopping {
		ps.tasks.Go(func() { ps.cfg.Busy(c) }) // exits when the connection closes, at the latest
	}
}

// SinceOTP25 reports whether the peer has the features of an Erlang node of OTP 25 or later. It is true for Go nodes.
func (c *Conn) SinceOTP25() bool {
	flags := c.Hello().Flags
	return flags.IsBEAM() && flags.Has(dist.FlagMandatory25Digest)
}
