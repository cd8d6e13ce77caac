package dist

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"net"
	"slices"
	"sync"
	"time"
	"unsafe"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/util/testhook"
)

// Three kinds of goroutines write to the socket, one at a time. Each locks Conn.writing to do so:
//
//   - The write loop writes whenever it is woken, and may block. But waking it takes time, and it would often write the
//     first of many messages alone.
//   - The receive loop handles all signals that have arrived, and then writes all replies at once.
//   - A sender writes its own message if it is the first one after signals were received, since it is probably a reply.
//
// The receive loop and senders never block, neither on the lock nor on the socket. They leave the rest to the write
// loop. Where non-blocking I/O is not supported, as with TLS, the write loop writes everything.

// gatherSize is the number of queued bytes above which the write loop writes, even if the receive loop is handling
// signals.
const gatherSize = 32 << 10

// enqueue queues an encoded signal and makes sure that it will be written. Senders that have waited for room compete
// for it here, so that not all of them add their signals at once.
func (c *Conn) enqueue(from gen.PID, e *encoder, w waiter) error {
	c.mu.Lock()
	if w.ctx != nil && c.full() {
		if w.begin != nil {
			c.mu.Unlock()
			w.begin(e.size())
			c.mu.Lock()
		}
		if err := c.awaitRoom(w.ctx); err != nil {
			c.mu.Unlock()
			return err
		}
	}
	if c.cause != nil {
		defer c.mu.Unlock()
		return fmt.Errorf("send to %s: %w: %w", string(c.dialect.Peer.Name), ErrClosed, c.cause)
	}
	wasFull := c.full()
	if err := c.out.add(from, e); err != nil {
		c.mu.Unlock()
		return err
	}
	if !wasFull && c.full() {
		c.progress = time.Now()
	}
	if c.writerAwake || c.gathering && c.out.pending() <= gatherSize {
		c.mu.Unlock()
		return nil // the write loop or the receive loop writes it
	}
	answer := c.mayWrite && !c.gathering
	c.mayWrite = false
	c.mu.Unlock()
	if answer {
		c.tryFlush()
	} else {
		c.wakeWriter()
	}
	return nil
}

// wakeWriter wakes the write loop, which writes everything that is queued.
func (c *Conn) wakeWriter() {
	c.mu.Lock()
	c.writerAwake = true
	c.mu.Unlock()
	select {
	case c.wake <- struct{}{}:
	default: // it is already about to wake up
	}
}

// gather delays writing until endGathering is called, to write the replies to several signals at once.
func (c *Conn) gather() {
	if c.socket != nil {
		c.mu.Lock()
		c.gathering = true
		c.mu.Unlock()
	}
}

// endGathering lets the next sender write what was sent since gather, together with its own signal.
func (c *Conn) endGathering() {
	if c.socket != nil {
		c.mu.Lock()
		c.gathering = false
		c.mayWrite = true
		c.mu.Unlock()
	}
}

// writeGathered writes what was sent since gather, unless another sender has already done so.
func (c *Conn) writeGathered() {
	if c.socket == nil {
		return
	}
	c.mu.Lock()
	write := c.mayWrite && c.out.pending() > 0 && !c.writerAwake
	c.mu.Unlock()
	if write {
		c.tryFlush()
	}
}

// tryFlush writes as much as possible without blocking. It wakes the write loop to write the rest, or to write
// everything if another goroutine is writing.
func (c *Conn) tryFlush() {
	done := false
	if c.writing.TryLock() {
		done = c.writeNow()
		c.writing.Unlock()
	}
	if !done {
		c.wakeWriter()
	}
}

// writeNow writes complete frames without blocking, and reports whether the queue is empty afterwards. It leaves large
// messages and the shutdown to the write loop. The caller holds writing.
func (c *Conn) writeNow() bool {
	c.mu.Lock()
	if len(c.batch) > 0 || len(c.out.frames) == 0 || len(c.out.lanes) > 0 || c.phase() != phaseOpen {
		defer c.mu.Unlock()
		return c.out.pending() == 0
	}
	c.batch = c.out.take()
	c.mu.Unlock()
	n := c.socket.write(c.batch[0])
	c.bytesOut.Add(uint64(n))
	if n < len(c.batch[0]) {
		c.batch[0] = c.batch[0][n:] // if there was an error, the write loop will get it again
		return false
	}
	c.batch = nil
	return c.finish() == 0
}

// finish is called after the batch was written. It returns the number of bytes still queued.
func (c *Conn) finish() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out.release()
	c.wrote, c.progress = true, time.Now()
	pending := c.out.pending()
	if pending-c.cfg.SendLimit < c.excess { // checkBacklog counts what was added
		c.count(pending)
	}
	if !c.full() {
		c.makeRoom()
	}
	return pending
}

// writeLoop sends ticks, and writes signals that senders and the receive loop leave to it, until the connection ends.
func (c *Conn) writeLoop() {
	interval := func() time.Duration { return testhook.Ticks(c.tickInterval()) }
	ticker := time.NewTicker(cmp.Or(interval(), time.Minute))
	defer ticker.Stop()
	if c.cfg.TickTime == 0 {
		ticker.Stop()
	}
	var heard uint64 // bytes received when the last tick was due
	for going := true; going; {
		select {
		case <-c.wake:
			going = c.flush()
		case <-c.ticking:
			ticker.Reset(interval())
			going = c.tick(false)
		case <-ticker.C:
			now := c.bytesIn.Load()
			going = c.tick(now == heard)
			heard = now
		case <-c.done:
			return
		}
	}
}

// flush writes everything that is queued, and blocks until that is done. It reports whether the connection is still
// open.
func (c *Conn) flush() bool {
	c.writing.Lock()
	defer c.writing.Unlock()
	for {
		if p := c.nextBatch(); len(c.batch) == 0 {
			if p == phaseClosing {
				c.halfClose()
			}
			return p == phaseOpen
		}
		n, err := c.batch.WriteTo(c.nc)
		c.bytesOut.Add(uint64(n))
		if err != nil {
			c.hangup(ReasonConnectionClosed, err)
			return false
		}
		c.finish()
	}
}

// nextBatch takes the next batch from the queue, unless a part of the last one was not written yet or nothing may be
// written anymore.
func (c *Conn) nextBatch() phase {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.phase()
	if len(c.batch) == 0 && p != phaseClosed && p != phaseHangup {
		c.batch = c.out.take()
		c.writerAwake = len(c.batch) > 0
	}
	return p
}

// tick sends a tick if nothing was written since the last one was due. Like OTP, it also sends one to a hidden peer
// that was silent since then, because old C nodes send ticks only in reply to ticks. It returns false if writing fails.
func (c *Conn) tick(silent bool) bool {
	c.mu.Lock()
	due := c.phase() == phaseOpen && (!c.wrote || silent && !c.dialect.Flags.Has(FlagPublished))
	c.wrote = false
	c.out.shrink()
	c.mu.Unlock()
	if !due {
		return true
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	if len(c.batch) > 0 {
		return true // a frame is partly written, so the rest of it will follow
	}
	n, err := c.nc.Write(make([]byte, lenBytes))
	c.bytesOut.Add(uint64(n))
	if err != nil {
		c.hangup(ReasonTickFailed, err)
		return false
	}
	c.ticksOut.Add(1)
	return true
}

// halfClose closes the write side of the connection after everything was written. The peer can then read all data
// before it closes the connection, which ends the receive loop. A connection that doesn't support this is closed.
func (c *Conn) halfClose() {
	if h, ok := c.nc.(interface{ CloseWrite() error }); ok && h.CloseWrite() == nil {
		return
	}
	c.closeSocket()
}

// queue contains outgoing messages: complete frames, which are written first, and large messages, which are written in
// fragments. Conn.mu protects it.
//
// Signals of one process must stay in order. While a large message of a process is being written, further signals of
// that process wait behind it in the process's lane, and signals of other processes overtake them. The lanes take
// turns, one fragment each.
type queue struct {
	headers      bool     // whether frames have a distribution header
	atoms        atomsOut // the atom cache for the headers
	fragmentSize int

	frames  []byte      // complete frames
	spare   []byte      // the frames of the last take, to be reused
	batch   net.Buffers // the result of the last take, to be reused
	writing int         // bytes returned by take but not written yet

	lanes    []*lane // in the order of their turns
	waiting  int     // bytes in all lanes
	sequence uint64  // sequence ID of the last fragmented message

	signals uint64 // number of signals added so far
}

// lane contains the waiting messages of one process. The first message may be partly written.
type lane struct {
	from     gen.PID
	messages []*waiting
}

// waiting is a message in a lane.
type waiting struct {
	atoms    []headerRef
	first    int      // number of bytes that must be in the first frame
	parts    [][]byte // the unwritten data
	size     int      // total size of parts
	sequence uint64   // sequence ID; 0 before the first fragment was written
}

// pending returns the number of bytes that are not written yet.
func (q *queue) pending() int { return len(q.frames) + q.waiting + q.writing }

// add queues the encoded signal in e, sent by the process from.
func (q *queue) add(from gen.PID, e *encoder) error {
	size := e.size()
	const head = 16 << 20 // more than the size of any header
	if !e.large && uint64(size)+head > math.MaxUint32 {
		return fmt.Errorf("a message of %d bytes is too large for a frame, and the peer doesn't support fragments", size)
	}
	q.signals++
	at := slices.IndexFunc(q.lanes, func(l *lane) bool { return l.from == from })
	if at < 0 && (!e.large || size <= q.fragmentSize) {
		q.frames = q.appendHeader(q.frames, frameKind{tag: headerNormal}, e.header.refs, len(e.buf))
		q.frames = append(q.frames, e.buf...)
		return nil
	}
	if at < 0 {
		at = len(q.lanes)
		q.lanes = append(q.lanes, &lane{from: from})
	}
	q.lanes[at].messages = append(q.lanes[at].messages, e.detach(size))
	q.waiting += size
	return nil
}

// detach returns the signal in e as a waiting message.
func (e *encoder) detach(size int) *waiting {
	w := &waiting{atoms: slices.Clone(e.header.refs), first: e.split, size: size}
	if !e.large {
		w.first = size // the message must not be split
	}
	at := 0
	for _, s := range e.terms.Spliced {
		w.parts = append(w.parts, e.buf[at:s.At], unsafe.Slice(unsafe.StringData(s.Text), len(s.Text))) // read-only
		at = s.At
	}
	w.parts = append(w.parts, e.buf[at:])
	e.buf = nil
	return w
}

// frameKind is the kind of a frame. The other fields are set for fragments only.
type frameKind struct {
	tag      byte   // headerNormal, headerFragFirst or headerFragNext
	sequence uint64 // identifies the signal
	left     uint64 // the number of fragments that are left, including this one
}

// appendHeader appends the length and the header of a frame with size bytes of a signal.
func (q *queue) appendHeader(dst []byte, kind frameKind, atoms []headerRef, size int) []byte {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	if q.headers {
		dst = append(dst, versionByte, kind.tag)
	} else {
		dst = append(dst, passThrough)
	}
	if kind.tag != headerNormal {
		dst = binary.BigEndian.AppendUint64(dst, kind.sequence)
		dst = binary.BigEndian.AppendUint64(dst, kind.left)
	}
	if q.headers && kind.tag != headerFragNext {
		dst = q.atoms.appendRefs(dst, atoms)
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-lenBytes+size))
	return dst
}

// maxWrite limits the amount of data written at once when there are large messages, so that small messages sent in the
// meantime don't wait long.
const maxWrite = 512 << 10

// take removes the next data from the queue. It is valid and counts as pending until release is called.
func (q *queue) take() net.Buffers {
	batch := q.batch[:0]
	q.frames, q.spare = q.spare[:0], q.frames
	if q.writing = len(q.spare); q.writing > 0 {
		batch = append(batch, q.spare)
	}
	for q.writing < maxWrite && len(q.lanes) > 0 {
		l := q.lanes[0]
		q.lanes = slices.Delete(q.lanes, 0, 1)
		w := l.messages[0]
		batch = q.takeFrame(batch, w)
		if w.size == 0 {
			l.messages = l.messages[1:]
		}
		if len(l.messages) > 0 {
			q.lanes = append(q.lanes, l)
		}
	}
	q.batch = batch
	return batch
}

// release releases the data that take returned.
func (q *queue) release() {
	q.writing = 0
	clear(q.batch)
}

// takeFrame moves the next frame of w to batch.
func (q *queue) takeFrame(batch net.Buffers, w *waiting) net.Buffers {
	n := min(w.size, max(q.fragmentSize, w.first))
	left := uint64((w.size - n + q.fragmentSize - 1) / q.fragmentSize) // fragments after this one
	kind := frameKind{tag: headerFragNext, left: 1 + left}
	if w.sequence == 0 && left == 0 {
		kind.tag = headerNormal
	} else if w.sequence == 0 {
		kind.tag = headerFragFirst
		q.sequence++
		w.sequence = q.sequence
	}
	kind.sequence = w.sequence
	head := q.appendHeader(make([]byte, 0, 32), kind, w.atoms, n)
	batch = append(batch, head)
	w.first = 0
	w.size -= n
	q.waiting -= n
	q.writing += len(head) + n
	for n > 0 {
		part := w.parts[0][:min(n, len(w.parts[0]))]
		batch = append(batch, part)
		n -= len(part)
		if w.parts[0] = w.parts[0][len(part):]; len(w.parts[0]) == 0 {
			w.parts = w.parts[1:]
		}
	}
	return batch
}

// shrink releases large buffers. It is called regularly.
func (q *queue) shrink() {
	q.spare = reusable(q.spare)
	if len(q.frames) == 0 {
		q.frames = reusable(q.frames)
	}
}

// dialect determines how signals are encoded for a peer.
type dialect struct {
	Result
	terms  etf.Encoder // settings for encoding terms
	splice int         // minimum size in bytes of strings that are not copied; 0 means that all are copied
}

func newDialect(r Result, cfg Config) dialect {
	d := dialect{Result: r, terms: etf.Encoder{
		Local: cfg.Local, NilAsUndefined: cfg.NilAsUndefined, SmallIDs: !r.Flags.Has(FlagV4NC),
		NoRecords: !r.Flags.Has(FlagNativeRecords), Peer: r.Peer.Name,
	}}
	if r.Flags.Has(FlagFragments) {
		d.splice = cfg.fragmentSize
	}
	return d
}

// check returns an error if OTP would drop the connection because of s.
func (d *dialect) check(s *Signal) error {
	toPID := s.Target == ToPID && s.Kind != KindSpawnRequest
	stale := d.Peer.Creation != 0 && s.To.Creation != int64(d.Peer.Creation)
	switch {
	case toPID && s.To.Node != d.Peer.Name:
		return fmt.Errorf("the receiver is a process of %q", string(s.To.Node))
	case s.ownSender() && s.From.Node != d.Self.Name:
		return fmt.Errorf("the sender is a process of %q", string(s.From.Node))
	case stale && (s.Kind == KindExit || s.Kind == KindUnlinkID):
		return ErrStale
	case s.Arity > math.MaxUint8:
		return fmt.Errorf("%d arguments, more than a function can have", s.Arity)
	}
	return nil
}

// encoder encodes a signal, except for the frame header. It needs no lock: encoded atoms refer to the signal's own atom
// list, and only the header, which is written later, refers to the cache of the connection.
type encoder struct {
	terms  etf.Encoder
	atoms  atomList
	header *atomList // atoms, or those of the signal's Items

	buf   []byte // the control tuple, followed by the message; large strings are not copied to it but in terms.Spliced
	arity int    // offset of the size of the control tuple in buf
	split int    // offset of the message in buf
	large bool   // the message may be sent in fragments
	err   error
}

// encoders contains encoders for reuse by all connections.
var encoders = sync.Pool{New: func() any { return new(encoder) }}

func (e *encoder) encode(d *dialect, s *Signal) error {
	spliced := e.terms.Spliced
	e.terms = d.terms
	e.terms.Spliced = spliced
	e.header = &e.atoms
	if s.Items != nil {
		e.header = &s.Items.atoms
	}
	if d.Flags.Has(FlagDistHdrAtomCache) {
		e.terms.Atoms = e.header
	}
	e.err = d.check(s)
	e.version(d.Flags)
	message := e.err == nil && e.control(s, d.Flags)
	e.split = len(e.buf)
	if message && e.err == nil {
		e.version(d.Flags)
		e.terms.SpliceFrom, e.large = d.splice, d.splice > 0
		e.buf, e.err = e.terms.AppendTerm(e.buf, s.Message)
	}
	if e.err != nil {
		return fmt.Errorf("%s to %s: %w", s.Kind, string(d.Peer.Name), e.err)
	}
	return nil
}

// size returns the number of encoded bytes.
func (e *encoder) size() int {
	size := len(e.buf)
	for _, s := range e.terms.Spliced {
		size += len(s.Text)
	}
	return size
}

// version appends the byte that terms start with if frames have no distribution header.
func (e *encoder) version(f Flags) {
	if !hasHeader(f) {
		e.buf = append(e.buf, versionByte)
	}
}

// maxKeptBuffer is the maximum size of buffers that are kept for reuse.
const maxKeptBuffer = 64 << 10

// reusable returns buf without its content, or nil if it is too large to keep.
func reusable(buf []byte) []byte {
	if cap(buf) > maxKeptBuffer {
		return nil
	}
	return buf[:0]
}

// release removes the signal and all references to its data, and returns the encoder to the pool.
func (e *encoder) release() {
	clear(e.terms.Spliced)
	e.terms.Spliced = e.terms.Spliced[:0]
	e.buf, e.large = reusable(e.buf), false
	e.atoms.reset()
	e.header = nil
	encoders.Put(e)
}
