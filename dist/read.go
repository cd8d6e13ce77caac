package dist

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/util/wire"
)

// tickChecks divides the tick time into intervals. A tick is sent in each interval without other data, as with OTP's
// net_tickintensity.
const tickChecks = 4

// silenceChecks divides the tick time into intervals after which the receive loop checks for silence. The connection
// ends after silenceChecks-1 silent intervals in a row, so between 7/8 of the tick time and all of it after the last
// data. OTP waits between 3/4 and 5/4 of the tick time, so even a late check stays within that range.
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
	again, p := c.served, c.phase()
	c.served = true
	c.mu.Unlock()
	if again {
		return fmt.Errorf("connection to %s: Serve was already called", string(c.dialect.Peer.Name))
	}
	if p == phaseClosed {
		return c.Err()
	}
	written := make(chan struct{})
	go func() { // Serve waits for it
		defer close(written)
		c.writeLoop()
	}()
	defer func() { // also when handle panics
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
	if t := c.receive(r); t.run != nil { // the caller waits for the end of the connection, not for the task
		go t.run()
		go c.receiveOn(r) // ends with the connection, which Serve waits for
	}
	c.Abort(<-r.ended)
	return c.Err()
}

// reader is the state of the receive loop.
type reader struct {
	ticked time.Time // when the last tick came, unless other data followed
	handle func(*Signal) error
	frames *frameBuffer
	in     *inbox
	sig    Signal
	heard  bool // data was received since the last silence check
	silent int  // silent intervals in a row
	ended  chan error
}

// receive handles signals until the connection ends, and then reports why to r.ended. It returns earlier if there is a
// task to run, after which receiveOn must continue.
func (c *Conn) receive(r *reader) (t task) {
	for {
		handled, err := c.handleFrames(r)
		if err != nil {
			c.startFirst()
			r.ended <- err
			return task{}
		}
		if t, c.first = c.first, (task{}); t.run != nil {
			c.endGathering()
			return t
		}
		if handled > 0 {
			runtime.Gosched() // the processes that received messages run, so that their replies are written, too
			c.endGathering()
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
		r.ticked = time.Time{}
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
			c.gather()
		}
		handled++
		if err := r.handle(&r.sig); err != nil {
			return handled, err
		}
	}
}

// minPace is how often ticks are sent at most.
const minPace = 250 * time.Millisecond

// keepPace is called after a tick of the peer. It measures how often the peer sends ticks if it has nothing else to
// send, and makes this node do so at least half as often. A peer with a shorter net_ticktime would close the
// connection.
func (c *Conn) keepPace(r *reader) {
	last := r.ticked
	r.ticked = time.Now()
	if last.IsZero() || c.cfg.TickTime <= 0 {
		return
	}
	before := c.tickInterval()
	c.pace.Store(int64(max(2*r.ticked.Sub(last), minPace)))
	if now := c.tickInterval(); now < before*3/4 || now > before*4/3 {
		c.tickNow()
	}
}

// tickInterval returns how often to send ticks.
func (c *Conn) tickInterval() time.Duration {
	own := time.Duration(c.tickTime.Load()) / tickChecks
	if pace := time.Duration(c.pace.Load()); pace > 0 && pace < own {
		return pace
	}
	return own
}

// fill waits for more data. The read deadline expires after each silence check interval.
func (c *Conn) fill(r *reader) error {
	c.receiving.Store(r.frames.partial() || len(r.in.frags.seqs) > 0)
	for {
		n, err := c.read(r.frames.space())
		if n > 0 {
			r.frames.got(n)
			r.heard = true
			c.bytesIn.Add(uint64(n))
			return nil // the next read returns err again
		}
		if err == nil {
			continue
		}
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
		case errors.Is(err, io.EOF) && r.frames.partial():
			return closed(fmt.Errorf("%w by the peer in the middle of a frame: %w", ErrClosed, err))
		case errors.Is(err, io.EOF):
			return closed(fmt.Errorf("%w by the peer: %w", ErrClosed, err))
		default:
			return closed(fmt.Errorf("%w by the peer or the network: %w", ErrClosed, err))
		}
		if c.phase() == phaseOpen {
			if err := c.checkSilence(r); err != nil {
				return err
			}
		}
		if !c.armRead() {
			return err // the time for reading after the end is over; c.cause is set
		}
	}
}

// read reads from the network, with raw system calls if the watchdog allows them.
func (c *Conn) read(b []byte) (int, error) {
	if c.socket.usesRawCalls() {
		return c.socket.read(b)
	}
	return c.nc.Read(b)
}

// armRead sets the read deadline to the next silence check. After the end of the connection, it reports whether there
// is time left for reading; the expired deadline may have been that of a check.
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

// checkSilence returns an error if the peer was silent for too long, or if a fragmented message is overdue. It is
// called after each silence check interval, when all received data has been handled.
func (c *Conn) checkSilence(r *reader) error {
	if err := r.in.frags.expire(time.Now()); err != nil {
		return closed(err)
	}
	if err := c.checkBacklog(); err != nil {
		return err
	}
	if r.heard {
		r.heard, r.silent = false, 0
		return nil
	}
	r.silent++
	if r.silent < silenceChecks-1 {
		if r.silent > silenceChecks/tickChecks {
			c.cfg.Logger.Debug("no data or ticks received",
				"peer", string(c.dialect.Peer.Name), "for", time.Duration(c.tickTime.Load())/silenceChecks*time.Duration(r.silent))
		}
		return nil
	}
	return &ConnError{Reason: ReasonTickTimeout,
		Err: fmt.Errorf("tick timeout: nothing received for %v: the peer or the network is unresponsive, "+
			"or the peer has a longer net_ticktime", time.Duration(c.tickTime.Load()))}
}

// Receiving reports whether a message has been partially received.
func (c *Conn) Receiving() bool { return c.receiving.Load() }

// closed returns the cause of the end of a connection that the peer or the network is responsible for.
func closed(err error) error { return &ConnError{Reason: ReasonConnectionClosed, Err: err} }

// The first bytes of a frame ("Distribution Header" in the ERTS user's guide).
const (
	versionByte     = 131
	passThrough     = 112
	headerNormal    = 68
	headerFragFirst = 69
	headerFragNext  = 70
)

// hasHeader reports whether frames have a distribution header on a connection with these flags.
func hasHeader(f Flags) bool { return f&(FlagDistHdrAtomCache|FlagFragments) != 0 }

// Errors of frames that end the connection, since the atom cache may be out of sync afterwards.
var (
	errFrame = errors.New("malformed frame")
	errLimit = errors.New("limit exceeded")
)

// inbox decodes frames to signals. Only the receive loop uses it.
type inbox struct {
	flags Flags
	peer  gen.Atom // the node that link and monitor signals must come from
	atoms atomsIn
	terms etf.Decoder
	raw   func(*Signal) bool // see Config.Raw; may be nil
	frags fragments

	tooLarge TooLarge // describes the message if only its beginning was kept
}

func newInbox(r Result, cfg Config) *inbox {
	return &inbox{
		flags: r.Flags, peer: r.Peer.Name, raw: cfg.Raw,
		terms: etf.Decoder{Local: cfg.Local},
		frags: fragments{cfg: cfg, seqs: make(map[uint64]*sequence)},
	}
}

// frame decodes a non-empty frame. It returns true if that completes a signal, which it stores in s. After an error,
// the inbox must not be used again.
func (in *inbox) frame(b []byte, s *Signal) (whole bool, err error) {
	message, atoms, err := in.header(b)
	if err == nil && message != nil {
		err = in.signal(message, atoms, s)
	}
	if err != nil {
		return false, fmt.Errorf("%w: %w", errFrame, err)
	}
	return message != nil, nil
}

// header reads the header of a frame. If the frame completes a message, header returns the control tuple with what
// follows, and the atoms that they refer to.
func (in *inbox) header(b []byte) (message []byte, atoms []any, err error) {
	in.terms.AliasFrom, in.tooLarge = 0, TooLarge{}
	if !hasHeader(in.flags) {
		if b[0] != passThrough {
			return nil, nil, fmt.Errorf("the first byte is %d instead of %d, which starts a frame without a distribution header", b[0], passThrough)
		}
		return b[1:], nil, nil
	}
	r := wire.NewReader(b)
	version, kind := r.Uint8(), r.Uint8()
	fragment := in.flags.Has(FlagFragments) && (kind == headerFragFirst || kind == headerFragNext)
	if version != versionByte || kind != headerNormal && !fragment {
		return nil, nil, fmt.Errorf("it starts with %d, %d, which is not a distribution header", version, kind)
	}
	seq, id := uint64(0), uint64(1)
	if fragment {
		seq, id = r.Uint64(), r.Uint64()
	}
	if kind != headerFragNext {
		atoms = in.atoms.readRefs(&r)
	}
	data := r.Rest()
	switch {
	case r.Err() != nil:
		return nil, nil, r.Err()
	case kind == headerFragNext:
		m, err := in.frags.add(seq, id, data)
		if err != nil || m == nil {
			return nil, nil, err
		}
		in.terms.AliasFrom = cap(m.data) / 4 // large binaries may share the buffer of the message
		in.tooLarge = TooLarge{Size: m.tooLarge, Limit: m.limit}
		return m.data, m.atoms, nil
	case id != 1:
		return nil, nil, in.frags.begin(seq, id, atoms, data)
	}
	return data, atoms, nil
}

// signal decodes a control tuple, and the message if the operation has one, into s. Like OTP, it ignores bytes after
// the last term.
func (in *inbox) signal(b []byte, atoms []any, s *Signal) error {
	*s = Signal{}
	in.terms.Atoms = atoms
	var r tupleReader
	r.Begin(&in.terms, b)
	versioned := !hasHeader(in.flags) // each term starts with a version byte
	if versioned {
		r.Version()
	}
	message, err := r.control(s)
	switch {
	case err != nil:
		return err
	case s.ownSender() && s.From.Node != in.peer:
		return fmt.Errorf("%s from a process of another node, %q", s.Kind, string(s.From.Node))
	case !message:
		return nil
	}
	if versioned {
		r.Version()
	}
	rest := b[r.Offset():]
	switch {
	case in.tooLarge.Size > 0:
		s.Message = beginning(&r, in.tooLarge)
		return nil
	case in.raw != nil && in.raw(s):
		s.Message = in.terms.Raw(rest)
		return r.Err()
	}
	s.Message = r.Term()
	err = r.Err()
	if err != nil {
		var term any
		raw := in.terms.Raw(rest)
		_, exceeds := errors.AsType[*etf.ValueError](raw.Unmarshal(&term))
		if exceeds { // a valid term, which only concerns its receiver
			s.Message, err = raw, nil
		}
	}
	return err
}

// TooLarge stands in for a received message, or the request of a gen_server call, that is larger than
// Config.MaxFrame. It is also used, with a Limit of 0, when Config.Budget had no memory left for the message.
// Converting a TooLarge to another type returns an error.
type TooLarge struct{ Size, Limit int }

// MarshalETF implements etf.Marshaler.
func (m TooLarge) MarshalETF() (any, error) {
	if m.Limit == 0 {
		return nil, fmt.Errorf("not enough memory for a message of %d bytes: too many large messages are arriving at once", m.Size)
	}
	return nil, fmt.Errorf("a message of %d bytes is too large: the limit (max_frame) is %d", m.Size, m.Limit)
}

// beginning returns what is left of a message that was too large: the caller in {'$gen_call', From, Request}, so that
// it gets an error.
func beginning(r *tupleReader, tooLarge TooLarge) any {
	if r.Tuple() == 3 && r.IsAtom() && r.Atom() == "$gen_call" {
		if from := r.Term(); r.Err() == nil {
			return etf.Tuple{gen.Atom("$gen_call"), from, tooLarge}
		}
	}
	return tooLarge
}

const (
	lenBytes = 4 // size of the length prefix of a frame

	// keepBuffer is the size above which an empty buffer is replaced by a small one.
	keepBuffer = 1 << 20
)

// frameBuffer splits received data into frames. The caller reads data into the slice that space returns, and then calls
// got. The buffer grows with the received data, to at most twice its size, and not with the announced length of a
// frame.
type frameBuffer struct {
	buf   []byte
	r, w  int // the unread data is buf[r:w]
	max   int // maximum frame size
	small int // initial buffer size
}

func newFrameBuffer(size, maxFrame int) *frameBuffer {
	return &frameBuffer{buf: make([]byte, size), max: maxFrame, small: size}
}

// next returns the next frame without its length prefix, or false if it is incomplete. The frame of a tick is empty.
// The frame is valid until space is called.
func (f *frameBuffer) next() ([]byte, bool, error) {
	if f.w-f.r < lenBytes {
		return nil, false, nil
	}
	size := binary.BigEndian.Uint32(f.buf[f.r:])
	if uint64(size) > uint64(f.max) {
		return nil, false, fmt.Errorf("%w: %w: frame of %d bytes, but Config.MaxFrame is %d", errFrame, errLimit, size, f.max)
	}
	end := f.r + lenBytes + int(size)
	if end > f.w {
		return nil, false, nil
	}
	frame := f.buf[f.r+lenBytes : end : end]
	f.r = end
	return frame, true, nil
}

// space returns a non-empty slice to read data into.
func (f *frameBuffer) space() []byte {
	if f.r > 0 { // afterwards, the rest of the frame stays where it is
		f.w = copy(f.buf, f.buf[f.r:f.w])
		f.r = 0
	}
	if f.w == 0 && len(f.buf) > max(f.small, keepBuffer) {
		f.buf = make([]byte, f.small)
	}
	if f.w == len(f.buf) {
		buf := make([]byte, 2*len(f.buf))
		copy(buf, f.buf)
		f.buf = buf
	}
	return f.buf[f.w:]
}

// got adds the n bytes that were read into the result of space.
func (f *frameBuffer) got(n int) { f.w += n }

// partial reports whether the buffer contains the beginning of a frame.
func (f *frameBuffer) partial() bool { return f.w > f.r }
