package serve

import (
	"context"
	"iter"

	"ergo.services/ergo/gen"

	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// schedule decides which call or message of a service begins next:
//
//   - Messages are handled one after the other, in the order of their arrival.
//   - A call begins when a worker is free, and when the messages that its sender has sent before are handled. If there
//     is only one worker, calls take their turn among the messages.
//   - While a node doesn't read its replies, because it hangs or has a slow network, what it sends waits in a lane of
//     its own. So it holds up neither the workers nor the calls of other nodes.
//   - A function may have workers of its own. Then its calls don't hold up those of other functions.
//
// It has no goroutines and no lock, so that scripts can test it.
type schedule struct {
	pool              // the workers of all functions that have none of their own
	functions []*pool // those of the others
	maxMemory int     // bytes that may wait

	inboxBusy bool            // a message is being handled or, with one worker, a call
	inbox     backlog         // what begins in the order of its arrival
	pending   map[gen.PID]int // messages in the inbox, by sender

	lanes      map[*peers.Conn]*lane // of the nodes that don't read their replies
	laneBytes  int                   // bytes in the lanes
	replyBytes int                   // bytes of replies whose workers do something else

	refused []*task // those that had no room in their lane when their turn came; see next
}

// pool is a number of workers, and the calls that wait for one of them.
type pool struct {
	workers int     // calls that may run at the same time
	queue   int     // further calls that may wait
	running int     // calls
	leaving int     // running calls whose streams are closed; one more call may wait for each
	inInbox int     // calls that wait for their turn in schedule.inbox
	ready   backlog // calls that wait only for a worker
}

// task is a call of a service or a message to it.
type task struct {
	service *serviceProcess  // nil for a message
	call    *process.Inbound // nil for a message
	message *process.Message // nil for a call
	method  *method          // that the call names; may be nil
	size    int
	pool    *pool // nil for the workers of the service
	inline  bool  // see startInline

	ctx    context.Context // of a call; canceled when the caller has gone or the service has ended
	cancel context.CancelFunc

	stream *stream // nil unless the method takes or returns one

	backlog       *backlog // in which it waits
	before, after *task    // in the backlog
	missedTurn    bool     // its turn has come while its node didn't read, so it is older than the node's other tasks
	ended         bool     // it holds up nothing more
	leaving       bool     // it counts in pool.leaving
	reply         int      // size of the reply that waits until the node reads, or 0
}

// conn returns the connection to the node that has sent the task.
func (t *task) conn() *peers.Conn {
	if t.call != nil {
		return t.call.Conn
	}
	return t.message.Conn
}

// from returns the process that has sent the task.
func (t *task) from() gen.PID {
	if t.call != nil {
		return t.call.From
	}
	return t.message.From
}

// lane is for a node that doesn't read its replies.
type lane struct {
	backlog
	replies    int // that wait
	replyBytes int // total size of the replies whose workers do something else
}

func newSchedule(workers, queue, maxMemory int) schedule {
	return schedule{
		pool:      pool{workers: workers, queue: queue},
		maxMemory: maxMemory,
		pending:   make(map[gen.PID]int),
		lanes:     make(map[*peers.Conn]*lane),
	}
}

// addPool returns the workers of a function, for task.pool.
func (s *schedule) addPool(workers, queue int) *pool {
	p := &pool{workers: workers, queue: queue}
	s.functions = append(s.functions, p)
	return p
}

// pools returns all pools.
func (s *schedule) pools() iter.Seq[*pool] {
	return func(yield func(*pool) bool) {
		if !yield(&s.pool) {
			return
		}
		for _, p := range s.functions {
			if !yield(p) {
				return
			}
		}
	}
}

// poolOf returns the workers for a call.
func (s *schedule) poolOf(t *task) *pool {
	if t.pool != nil {
		return t.pool
	}
	return &s.pool
}

// add adds a task. It returns false if there is no room.
func (s *schedule) add(t *task) bool {
	l := s.lanes[t.conn()]
	p := s.poolOf(t)
	switch {
	case l != nil:
		if !s.setAside(l, t) {
			return false
		}
	case p.running < p.workers && !s.inOrder(t): // it begins at once
		p.ready.add(t)
	case !s.hasRoom(t):
		return false
	default:
		s.enter(t).add(t)
	}
	if t.call == nil {
		s.pending[t.from()]++
	}
	return true
}

// inOrder reports whether a task takes its turn in the inbox.
func (s *schedule) inOrder(t *task) bool {
	return t.call == nil || s.workers == 1 || s.pending[t.from()] > 0
}

// enter returns the backlog to which the caller must add a task.
func (s *schedule) enter(t *task) *backlog {
	if !s.inOrder(t) {
		return &s.poolOf(t).ready
	}
	s.countInInbox(t, 1)
	return &s.inbox
}

// countInInbox records that a task enters or leaves the inbox.
func (s *schedule) countInInbox(t *task, by int) {
	if t.call != nil {
		s.poolOf(t).inInbox += by
	}
}

// hasRoom reports whether another task may wait.
func (s *schedule) hasRoom(t *task) bool {
	size := s.size() - s.laneBytes
	if size > 0 && size+t.size > s.maxMemory {
		return false
	}
	if t.call == nil {
		return s.inbox.messages < maxServiceInbox
	}
	p := s.poolOf(t)
	return p.running-p.leaving+p.inInbox+p.ready.calls < p.workers+p.queue
}

// next returns a task that begins now, or nil. Call it until it returns nil, and then answer the refused calls.
func (s *schedule) next() *task {
	for !s.inboxBusy {
		t := s.take(&s.inbox)
		if t == nil {
			break
		}
		if t.call != nil && s.workers > 1 {
			s.poolOf(t).ready.add(t)
			continue
		}
		s.inboxBusy = true
		return s.begin(t)
	}
	t := s.nextOf(&s.pool)
	for i := 0; t == nil && i < len(s.functions); i++ {
		t = s.nextOf(s.functions[i])
	}
	return t
}

// nextOf returns a task that one of the workers begins now, or nil.
func (s *schedule) nextOf(p *pool) *task {
	if p.running < p.workers {
		if t := s.take(&p.ready); t != nil {
			return s.begin(t)
		}
	}
	return nil
}

// take removes the first task of a backlog whose node reads its replies, and sets the others aside.
func (s *schedule) take(b *backlog) *task {
	for t := b.take(); t != nil; t = b.take() {
		if b == &s.inbox {
			s.countInInbox(t, -1)
		}
		lane := s.lanes[t.conn()]
		if lane == nil {
			return t
		}
		t.missedTurn = true
		if !s.setAside(lane, t) {
			s.refused = append(s.refused, t)
			s.messageDone(t)
		}
	}
	return nil
}

func (s *schedule) begin(t *task) *task {
	if t.call != nil {
		s.poolOf(t).running++
	}
	return t
}

// leave records that a running call is about to end, because its stream is closed. Its caller may already be opening the
// next stream, which then waits for the worker instead of being refused.
func (s *schedule) leave(t *task) {
	if !t.ended && !t.leaving {
		t.leaving = true
		s.poolOf(t).leaving++
	}
}

// end records that a task holds up nothing more.
func (s *schedule) end(t *task) {
	if t.ended {
		return
	}
	t.ended = true
	if t.call != nil {
		s.poolOf(t).running--
	}
	if t.leaving {
		s.poolOf(t).leaving--
	}
	if t.call == nil || s.workers == 1 {
		s.inboxBusy = false
	}
	s.messageDone(t)
}

// messageDone records that a message is no longer ahead of the calls of its sender.
func (s *schedule) messageDone(t *task) {
	if t.call != nil {
		return
	}
	if s.pending[t.from()]--; s.pending[t.from()] == 0 {
		delete(s.pending, t.from())
	}
}

// setAside lets a task wait until its node reads. It returns false if there are too many, or if they would take more
// memory than is left for others.
func (s *schedule) setAside(l *lane, t *task) bool {
	switch {
	case t.call != nil && l.calls >= s.workers+s.queue,
		t.call == nil && l.messages >= maxServiceInbox,
		l.size > 0 && l.size+t.size > s.maxMemory-s.laneBytes:
		return false
	}
	l.add(t)
	s.laneBytes += t.size
	return true
}

// replyWaits records that the reply to a call waits, because its node doesn't read. The worker may do something else:
// always if this is the only such node, and otherwise unless the replies for the others take too much memory.
func (s *schedule) replyWaits(t *task, size int) {
	l := s.lanes[t.conn()]
	if l == nil {
		l = &lane{}
		s.lanes[t.conn()] = l
	}
	l.replies++
	t.reply = size
	if s.replyBytes-l.replyBytes <= s.maxMemory {
		l.replyBytes += size
		s.replyBytes += size
		s.end(t)
	}
}

// replySent undoes replyWaits. After the last reply, the tasks that have missed their turn come first, and everything
// that the node has sent meanwhile comes last. So they keep their order with the node's tasks that never were in the lane.
func (s *schedule) replySent(t *task) {
	l := s.lanes[t.conn()]
	if t.ended {
		l.replyBytes -= t.reply
		s.replyBytes -= t.reply
	}
	if l.replies--; l.replies > 0 {
		return
	}
	delete(s.lanes, t.conn())
	s.laneBytes -= l.size
	for t := l.last; t != nil; {
		before := t.before
		if t.missedTurn {
			t.missedTurn = false
			l.remove(t)
			s.enter(t).addFirst(t)
		}
		t = before
	}
	for t := l.take(); t != nil; t = l.take() {
		s.enter(t).add(t)
	}
}

// remove removes a call that waits, because its caller has gone.
func (s *schedule) remove(t *task) {
	if l := s.lanes[t.conn()]; l != nil && t.backlog == &l.backlog {
		s.laneBytes -= t.size
	}
	if t.backlog == &s.inbox {
		s.countInInbox(t, -1)
	}
	if t.backlog != nil {
		t.backlog.remove(t)
	}
}

// clear removes all tasks that wait, and returns them.
func (s *schedule) clear() []*task {
	var all []*task
	backlogs := []*backlog{&s.inbox}
	for p := range s.pools() {
		backlogs = append(backlogs, &p.ready)
		p.inInbox = 0
	}
	for _, l := range s.lanes {
		backlogs = append(backlogs, &l.backlog)
	}
	for _, b := range backlogs {
		for t := b.take(); t != nil; t = b.take() {
			s.messageDone(t)
			all = append(all, t)
		}
	}
	s.laneBytes = 0
	return all
}

// waiting returns the numbers of calls and messages that wait.
func (s *schedule) waiting() (calls, messages int) {
	calls = s.inbox.calls
	messages = s.inbox.messages
	for p := range s.pools() {
		calls += p.ready.calls
	}
	for _, l := range s.lanes {
		calls += l.calls
		messages += l.messages
	}
	return calls, messages
}

// calls returns how many calls run.
func (s *schedule) calls() (n int) {
	for p := range s.pools() {
		n += p.running
	}
	return n
}

// size returns how many bytes wait.
func (s *schedule) size() int {
	size := s.inbox.size + s.laneBytes
	for p := range s.pools() {
		size += p.ready.size
	}
	return size
}

// idle reports whether nothing runs or waits.
func (s *schedule) idle() bool {
	for p := range s.pools() {
		if p.running > 0 || p.ready.first != nil {
			return false
		}
	}
	return !s.inboxBusy && len(s.lanes) == 0 && s.inbox.first == nil
}

// backlog holds tasks in the order in which they were added. The zero value is empty.
type backlog struct {
	first, last *task
	calls       int
	messages    int
	size        int // in bytes
}

func (b *backlog) add(t *task) {
	t.backlog = b
	t.before = b.last
	if b.last != nil {
		b.last.after = t
	} else {
		b.first = t
	}
	b.last = t
	b.count(t, 1)
}

func (b *backlog) addFirst(t *task) {
	t.backlog = b
	t.after = b.first
	if b.first != nil {
		b.first.before = t
	} else {
		b.last = t
	}
	b.first = t
	b.count(t, 1)
}

// take removes and returns the first task, or returns nil if there is none.
func (b *backlog) take() *task {
	t := b.first
	if t != nil {
		b.remove(t)
	}
	return t
}

func (b *backlog) remove(t *task) {
	if t.before != nil {
		t.before.after = t.after
	} else {
		b.first = t.after
	}
	if t.after != nil {
		t.after.before = t.before
	} else {
		b.last = t.before
	}
	t.backlog = nil
	t.before = nil
	t.after = nil
	b.count(t, -1)
}

func (b *backlog) count(t *task, by int) {
	b.size += by * t.size
	if t.call != nil {
		b.calls += by
	} else {
		b.messages += by
	}
}
