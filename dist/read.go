package dist

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"
)

// tickChecks is the number of tick intervals per tick time, like OTP's net_tickintensity. A tick is sent in each interval in
// which nothing else was sent.
const tickChecks = 4

// silenceChecks is how many times per tick time the receive loop checks for new data from the peer. The connection is closed
// when that many checks in a row find none, that is, after 8/8 to 9/8 of the tick time without data. OTP also waits for at
// least the full tick time, and for up to 5/4 of it.
const silenceChecks = 8

// Serve receives signals and passes them to handle, in order and on the caller's goroutine, until the connection is
// closed. It returns the reason as a *ConnError. The *Signal is reused for the next signal, so handle must not retain
// it, although it may retain the values that the signal refers to. If handle returns an error, the connection is
// closed immediately.
//
// Nothing is read while handle runs. Senders on the peer may block during that time, but it does not count toward the
// tick timeout. Start longer work with [Conn.Go] or [Conn.Inline]. Once either has been used, handle may be called
// from other goroutines, but not concurrently. Serve may be called only once.
func (c *Conn) Serve(handle func(*Signal) error) error {
	c.mu.Lock()
	again := c.served
	p := c.phase()
	c.served = true
	c.mu.Unlock()
	if again {
		return fmt.Errorf("connection to %s: Serve was already called", string(c.dialect.Peer.Name))
	}
	if p == phaseClosed {
		return c.Err()
	}
	written := make(chan struct{})
	go func() { // Serve waits for this goroutine before returning
		defer close(written)
		c.writeLoop()
	}()
	defer func() { // deferred so that it also runs if handle panics
		c.Abort(nil)
		<-written
	}()
	r := &reader{
		handle: handle,
		frames: newFrameBuffer(c.cfg.readBuffer, c.cfg.MaxFrame),
		in:     newInbox(c.dialect.Result, c.cfg),
		ended:  make(chan error, 1),
	}
	defer func() { r.in.frags.use(-r.in.frags.bytes) }()
	c.armRead()
	// If receive returns a task, run it on another goroutine, so that a slow task can't keep Serve from returning.
	if t := c.receive(r); t.run != nil {
		go t.run()
		go c.receiveOn(r) // exits when the connection closes
	}
	c.Abort(<-r.ended)
	return c.Err()
}

// reader is the state of the receive loop.
type reader struct {
	ticked time.Time // when the last tick arrived
	busy   bool      // other data has arrived since
	handle func(*Signal) error
	frames *frameBuffer
	in     *inbox
	sig    Signal
	heard  bool // data was received since the last silence check
	silent int  // silent intervals in a row
	ended  chan error
}

// receive handles signals until the connection ends, and then sends the reason to r.ended. It returns early if there is a
// task for the caller to run. The caller must then resume the loop with receiveOn.
func (c *Conn) receive(r *reader) task {
	for {
		handled, err := c.handleFrames(r)
		if err != nil {
			c.startFirst()
			r.ended <- err
			return task{}
		}
		if t := c.first; t.run != nil {
			c.first = task{}
			c.setPolicy(byNextSender)
			return t
		}
		if handled > 0 {
			runtime.Gosched() // give the signals' recipients time to reply, so that the replies are written together
			c.setPolicy(byNextSender)
			c.writeGathered()
		}
		if err := c.fill(r); err != nil {
			r.ended <- err
			return task{}
		}
	}
}

// handleFrames handles all complete signals in the buffer and returns their number.
func (c *Conn) handleFrames(r *reader) (handled int, err error) {
	c.started = 0
	for {
		frame, ok, err := r.frames.next()
		if err != nil {
			return handled, closed(err)
		}
		if !ok {
			return handled, nil
		}
		c.startFirst()
		if len(frame) == 0 {
			c.ticksIn.Add(1)
			c.keepPace(r)
			continue
		}
		r.busy = true
		if c.phase() >= phaseClosing {
			continue
		}
		whole, err := r.in.frame(frame, &r.sig)
		if err != nil {
			return handled, closed(err)
		}
		if !whole {
			continue
		}
		c.signalsIn.Add(1)
		if handled == 0 {
			c.setPolicy(byReceiveLoop)
		}
		handled++
		c.lastBatch.Store(int64(handled))
		if err := r.handle(&r.sig); err != nil {
			return handled, err
		}
	}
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

// fill waits for more data. Each time the read deadline expires, it checks whether the peer has been silent for too long.
func (c *Conn) fill(r *reader) error {
	c.receiving.Store(r.frames.partial() || len(r.in.frags.seqs) > 0)
	for {
		n, err := c.read(r.frames.space())
		if n > 0 {
			r.frames.got(n)
			r.heard = true
			c.bytesIn.Add(uint64(n))
			return nil // handle the data first; any error will recur on the next read
		}
		if err == nil {
			continue
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return r.explain(err)
		}
		if c.phase() == phaseOpen {
			if err := c.checkSilence(r); err != nil {
				return err
			}
		}
		if !c.armRead() {
			return err // the shutdown timed out; c.cause already holds the reason for closing
		}
	}
}

// explain returns the reason for closing the connection after a read has failed.
func (r *reader) explain(err error) error {
	switch {
	case errors.Is(err, io.EOF) && r.frames.partial():
		return closed(fmt.Errorf("%w by the peer in the middle of a frame: %w", ErrClosed, err))
	case errors.Is(err, io.EOF):
		return closed(fmt.Errorf("%w by the peer: %w", ErrClosed, err))
	}
	return closed(fmt.Errorf("%w by the peer or the network: %w", ErrClosed, err))
}

// read reads from the network. It may use raw system calls, but only while the watchdog's timer is running.
func (c *Conn) read(b []byte) (int, error) {
	if c.socket.usesRawCalls() {
		return c.socket.read(b)
	}
	return c.nc.Read(b)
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

// Receiving reports whether a message has been partially received.
func (c *Conn) Receiving() bool { return c.receiving.Load() }

// closed wraps err in a ConnError, for a disconnect caused by the peer or the network.
func closed(err error) error { return &ConnError{Reason: ReasonConnectionClosed, Err: err} }
