package dist

import (
	"fmt"
	"time"

	"gonode/internal/util/pace"
)

// This file has the rules for ticks: when the write loop sends one, and when the receive loop gives up on a silent peer.

// tickChecks is the number of tick intervals per tick time, like OTP's net_tickintensity. A tick is sent in each interval in
// which nothing else was sent.
const tickChecks = 4

// silenceChecks is how many times per tick time the receive loop checks for new data from the peer. The connection is closed
// when that many checks in a row find none, that is, after 8/8 to 9/8 of the tick time without data. OTP also waits for at
// least the full tick time, and for up to 5/4 of it.
const silenceChecks = 8

// SetTickTime replaces Config.TickTime. Use it when the peer's net_ticktime becomes known only after connecting. If
// the value changes, a tick is sent immediately. A longer tick time doesn't make ticks rarer than Config.TickTime does.
// SetTickTime does nothing if d is not positive or ticks are disabled.
func (c *Conn) SetTickTime(d time.Duration) {
	if d <= 0 || c.cfg.TickTime == 0 {
		return
	}
	previous := time.Duration(c.tickTime.Swap(int64(d)))
	if previous == d {
		return
	}
	c.tickNow()
	c.armRead()
}

// tickNow makes the write loop restart its timer with the current interval, and send a tick now.
func (c *Conn) tickNow() {
	pace.Signal(c.ticking)
}

// minPace is the shortest tick interval that keepPace may choose.
const minPace = 250 * time.Millisecond

// keepPace is called when a tick arrives. It limits this node's tick interval to twice the interval between the peer's
// ticks. Without this, a peer whose net_ticktime is shorter than ours would time out and close the connection.
func (c *Conn) keepPace(r *reader) {
	last, wasBusy := r.ticked, r.busy
	r.ticked, r.busy = time.Now(), false
	if last.IsZero() || c.cfg.TickTime <= 0 {
		return
	}
	before := c.tickInterval()
	pace := max(2*r.ticked.Sub(last), minPace)
	if wasBusy && pace >= before {
		return // the peer may have sent that data instead of ticks, so its interval may be shorter than it seems
	}
	c.pace.Store(int64(pace))
	// A longer interval can wait for the next tick. An extra tick would make a Go peer speed up, and so on forever.
	if c.tickInterval() < before*3/4 {
		c.tickNow()
	}
}

// tickInterval returns how often to send ticks.
func (c *Conn) tickInterval() time.Duration {
	own := c.ownTickInterval()
	if pace := time.Duration(c.pace.Load()); pace > 0 && pace < own {
		return pace
	}
	return own
}

// ownTickInterval returns how often to send ticks regardless of the peer's.
func (c *Conn) ownTickInterval() time.Duration {
	return min(time.Duration(c.tickTime.Load()), c.cfg.TickTime) / tickChecks
}

// maySkipTick reports whether a signal can replace the next tick. The connection may then be silent for two tick intervals,
// which must be well below the peer's tick time. That time is twice the pace.
func (c *Conn) maySkipTick() bool {
	pace := time.Duration(c.pace.Load())
	return pace == 0 || pace >= c.ownTickInterval()*3/2
}

// tick sends a tick if always is set, or if no signal has been sent during the last tick interval. It returns false if the
// connection is no longer open afterwards.
func (c *Conn) tick(always bool) bool {
	c.mu.Lock()
	idle := c.out.signals == c.signalsAtTick
	c.signalsAtTick = c.out.signals
	c.out.shrink()
	isDue := idle || always
	if isDue && c.phase() == phaseOpen {
		c.out.addTick()
		c.ticksOut.Add(1)
	}
	write := c.becomeWriter()
	c.mu.Unlock()
	if !write {
		return true
	}
	return c.flush(ReasonTickFailed)
}

// armRead sets the read deadline to the time of the next silence check, and reports whether to keep reading. During
// shutdown, it leaves the deadline alone, and returns false once the grace period is over.
func (c *Conn) armRead() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.phase() != phaseOpen:
		return time.Now().Before(c.limit)
	case c.cfg.TickTime > 0:
		_ = c.nc.SetReadDeadline(time.Now().Add(time.Duration(c.tickTime.Load()) / silenceChecks))
	}
	return true
}

// checkSilence returns an error if the peer has been silent for too long, a fragment is overdue, or the send queue exceeds
// its limits. It is called whenever the read deadline expires.
func (c *Conn) checkSilence(r *reader) error {
	if err := r.in.frags.expire(time.Now()); err != nil {
		return closed(err)
	}
	if err := c.checkBacklog(); err != nil {
		return err
	}
	if r.heard {
		r.heard = false
		r.silent = 0
		return nil
	}
	r.silent++
	tickTime := time.Duration(c.tickTime.Load())
	if r.silent >= silenceChecks {
		err := fmt.Errorf("tick timeout: nothing received for %v: the peer or the network is unresponsive, "+
			"or the peer has a longer net_ticktime", tickTime)
		return &ConnError{Reason: ReasonTickTimeout, Err: err}
	}
	if r.silent > silenceChecks/tickChecks {
		silence := tickTime / silenceChecks * time.Duration(r.silent)
		c.cfg.Logger.Debug("no data or ticks received", "peer", string(c.dialect.Peer.Name), "for", silence)
	}
	return nil
}
