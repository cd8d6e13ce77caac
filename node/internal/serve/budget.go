package serve

import (
	"sync"
	"sync/atomic"
	"time"

	"gonode/internal/util/memory"
)

// Each stream is charged for its goroutine and process (streamOverhead), its request, and three buffers, because user code,
// the stream and the connection can each hold a copy of an item. The size of each buffer is that of the stream's window or of
// its largest item so far, whichever is greater.
const (
	streamOverhead = 20 << 10
	streamBuffers  = 3
	minBuffer      = 4 << 10
)

// streamBudget limits the number of a node's streams and their memory use. Its methods are safe for concurrent use.
//
// When streams use one third of their share of the memory, their windows stop growing. At two thirds, new streams are
// refused. That isn't enough, because the size of a stream's items is unknown when it is admitted. So above two thirds,
// iterators also start one at a time (see awaitTurn), and a stream fails if it produces an item so large that the total
// would exceed the share.
//
// A stream can fail this way only if user code chooses the size of its items. Byte chunks and batches of items are sized to
// fit the buffers that the stream already has.
type streamBudget struct {
	maxOpen   int
	maxUnread int64 // bytes

	memory *memory.Share // bytes that are charged to the streams
	unread atomic.Int64  // total bytes of buffered items

	turn chan struct{} // a semaphore, held by the iterator that is starting; see awaitTurn

	mu       sync.Mutex
	held     int           // number of leases that are held
	closing  int           // number of leases whose streams are closed, but whose functions haven't returned yet
	waiting  int           // number of new streams that are waiting for one of those leases to be released
	released chan struct{} // closed when the next lease is released; nil if no stream is waiting

	extended map[*lease]time.Time // the leases whose windows are extended, and from when each counts as stalled
}

// isPlentiful reports whether the streams use so little memory that their windows may grow.
func (b *streamBudget) isPlentiful() bool { return b.memory.Used() < b.memory.Limit()/3 }

// isAlmostUnused reports whether the streams use so little memory that a window may open fully before its consumer has proved fast.
func (b *streamBudget) isAlmostUnused() bool { return b.memory.Used() < b.memory.Limit()/32 }

// isScarce reports whether the streams use so much memory that new ones are refused.
func (b *streamBudget) isScarce() bool { return b.memory.Used() >= b.memory.Limit()/3*2 }

// turnTime limits how long one iterator can delay the start of the next, even if its first item takes much longer.
const turnTime = 10 * time.Millisecond

// awaitTurn makes iterators start one at a time while memory is scarce. Call end once the first item has been charged to the
// budget or the iterator has returned. It is safe to call end more than once.
//
// An item's size is known only after its memory has been allocated. If hundreds of iterators produced their first item at the
// same time, memory could run out before the budget could stop any of them. awaitTurn takes no context, because the iterator
// runs even if its stream has been canceled.
func (b *streamBudget) awaitTurn() (end func()) {
	if !b.isScarce() {
		return func() {}
	}
	b.turn <- struct{}{}
	end = sync.OnceFunc(func() { <-b.turn })
	time.AfterFunc(turnTime, end)
	return end
}

// beginWait reports whether a new stream may wait for the lease of a closed stream. If it returns true, the caller must
// call endWait afterwards. A waiting stream occupies a worker, so at most one may wait for each closed stream.
func (b *streamBudget) beginWait() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting >= b.closing {
		return false
	}
	b.waiting++
	return true
}

func (b *streamBudget) endWait() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting--
}

// lease is one stream's share of a streamBudget. It is not safe for concurrent use.
type lease struct {
	budget  *streamBudget
	request int // size of the arguments in bytes, counting both their encoded and decoded forms
	reserve int // initial buffer size in bytes; minBuffer is used if that is larger
	held    bool
	closing bool
	buffer  int // current buffer size in bytes
	unread  int // bytes of buffered items

	isReader  bool // the stream comes from an io.Reader
	extension int  // bytes that are added to the window; changed only while budget.mu is held
}

// acquire reserves a slot and the initial memory for a stream, unless the lease is already held. If the budget is exhausted,
// ok is false. If, in that case, a closed stream is about to release its lease, retry is a channel that is closed on the next
// release.
func (l *lease) acquire() (ok bool, retry <-chan struct{}) {
	b := l.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case l.held:
		return true, nil
	case b.held < b.maxOpen && b.unread.Load() < b.maxUnread && !b.isScarce():
		b.held++
		b.memory.Add(streamOverhead + l.request)
		l.held = true
		l.resize(max(minBuffer, l.reserve))
		return true, nil
	case b.closing == 0:
		return false, nil
	case b.released == nil:
		b.released = make(chan struct{})
	}
	return false, b.released
}

// widen grows the buffers to window bytes if memory is plentiful. It reports whether they are now large enough.
func (l *lease) widen(window int) bool {
	if window <= l.buffer {
		return true
	}
	if !l.budget.isPlentiful() {
		return false
	}
	return l.fit(window)
}

// maxExtensions limits the total of the readers' window extensions, in bytes. With little memory, the limit is 1/32 of the
// streams' share. Iterators get as much again, so that a few of them can't slow down every file.
const maxExtensions = 4 << 20

// stalledAllowances limits the total of the iterators' extensions, including those that have stalled, as a multiple of
// the allowance. Their items can't be taken back, so there has to be a limit.
const stalledAllowances = 4

// extend sets the extension of the window, or as much of it as the other streams leave room for. Extensions have a small allowance
// of their own, so that they neither get other streams refused nor fill a connection's send queue.
//
// An iterator that doesn't call extend again within patience has stalled, and leaves its part of the allowance to the others.
func (l *lease) extend(extension int, patience time.Duration) {
	if extension == 0 && l.extension == 0 {
		return
	}
	b, now := l.budget, time.Now()
	allowance := min(maxExtensions, b.memory.Limit()/32)
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.extended, l)
	active, stalled := b.extensions(l.isReader, now)
	room := min(allowance-active, stalledAllowances*allowance-active-stalled)
	l.extension = max(min(extension, room), 0)
	if l.extension == 0 {
		return
	}
	if b.extended == nil {
		b.extended = make(map[*lease]time.Time)
	}
	b.extended[l] = now.Add(patience)
}

// extensions returns the total extensions of either the readers or the iterators. The caller must hold b.mu.
func (b *streamBudget) extensions(ofReaders bool, now time.Time) (active, stalled int) {
	for l, stallsAt := range b.extended {
		switch {
		case l.isReader != ofReaders:
		case !l.isReader && now.After(stallsAt):
			stalled += l.extension
		default:
			active += l.extension
		}
	}
	return active, stalled
}

// fit makes the buffers large enough for an item. It returns false if the other streams use too much memory to allow that.
func (l *lease) fit(size int) bool {
	if size <= l.buffer {
		return true
	}
	limit := l.budget.memory.Limit()
	others := l.budget.memory.Used() - streamBuffers*l.buffer
	if others >= limit/3*2 && size > (limit-others)/streamBuffers {
		return false
	}
	l.resize(size)
	return true
}

func (l *lease) resize(buffer int) {
	l.budget.memory.Add(streamBuffers * (buffer - l.buffer))
	l.buffer = buffer
}

// setUnread records how many bytes of items the stream holds.
func (l *lease) setUnread(size int) {
	if size != l.unread {
		l.budget.unread.Add(int64(size - l.unread))
		l.unread = size
	}
}

// tooMuchUnread reports whether all streams together have reached maxUnread, and this stream holds some of those items.
func (l *lease) tooMuchUnread() bool {
	return l.unread > 0 && l.budget.unread.Load() >= l.budget.maxUnread
}

// close records that the stream is closed, so that new streams wait for its lease instead of being refused.
func (l *lease) close() {
	l.setUnread(0)
	l.extend(0, 0)
	if !l.held {
		return
	}
	l.closing = true
	l.budget.mu.Lock()
	defer l.budget.mu.Unlock()
	l.budget.closing++
}

// release returns the slot and the memory of a closed stream to the budget.
func (l *lease) release() {
	if !l.closing {
		return
	}
	b := l.budget
	l.resize(0)
	b.memory.Add(-streamOverhead - l.request)
	l.held = false
	l.closing = false
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held--
	b.closing--
	if b.released != nil {
		close(b.released)
		b.released = nil
	}
}
