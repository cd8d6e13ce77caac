package node

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/util/memory"
	"gonode/node/internal/ergo"
	"gonode/node/internal/process"
)

// A Mailbox is a process for Go code that is not an actor. It has a pid and, optionally, a registered name,
// and it queues incoming messages until they are read with [Mailbox.Receive]. Like an Erlang process that
// traps exits, it runs until it is closed or killed. Its methods are safe for concurrent use.
//
// Like an Erlang process, a mailbox passes on the trace token (seq_trace) of the last message that it
// received.
//
// A mailbox holds up to 256 MiB of unread messages (less if the memory limit is low, or if the node's other queues
// have used up the memory that they share with it). When it is full, messages are dropped, logged and counted in [Stats],
// and callers receive {error, overloaded}. Down messages, and Exit messages from links, are never dropped.
type Mailbox struct {
	node  *Node
	pid   etf.PID
	ended chan struct{} // closed when the process has exited and its name is free

	mu      sync.Mutex
	items   []item
	account memory.Account // total size of items
	count   int64          // number of messages received
	more    chan struct{}  // closed and replaced when a message arrives
	closed  bool
	reason  error
	trace   *process.Trace // trace token of the most recently received message
}

// Message is a message received by a Mailbox.
type Message struct {
	From etf.PID // the sender; zero if unknown

	// Body is one of the following:
	//
	//   - a *[Request], if the sender is waiting for a reply, as in gen_server:call
	//   - a [Down] from a monitor
	//   - an [Exit] signal
	//   - any other term, with the type that [etf.Unmarshal] stores in an any, such as int64 or []byte, even
	//     if the sender is on the same node
	Body any
}

// Exit is an exit signal received by a Mailbox, either because a linked process has exited or because a
// process called exit/2.
type Exit struct {
	From   etf.PID
	Reason error // see ExitReason
}

// Request is a call received by a Mailbox, made with gen_server:call, Node.Call or Ergo's Process.Call.
type Request struct {
	Body any // the request term

	call *process.Inbound
}

// Reply sends the reply to the call. It blocks while the send queue for the caller's node is full. If the
// call has already been answered or was canceled, Reply returns [ErrReplyIgnored], which is safe to
// ignore.
func (r *Request) Reply(answer any) error {
	return r.call.Reply(answer)
}

// ErrMailboxClosed is wrapped by the error that Receive returns after the mailbox has been closed or killed.
var ErrMailboxClosed = errors.New("the mailbox is closed")

// item is an unread message and its approximate size in bytes.
type item struct {
	Message
	size  int
	trace *process.Trace
}

// Sizes in bytes.
const (
	maxUnread    = 256 << 20 // see Config.maxUnread
	itemOverhead = 64        // what an item takes besides its body
)

// Mailbox starts a new mailbox and registers it under name, unless name is empty. If the name is already in
// use, the error wraps [ErrNameTaken].
func (n *Node) Mailbox(name string) (*Mailbox, error) {
	m := &Mailbox{node: n, ended: make(chan struct{}), more: make(chan struct{}), account: n.queues.Account(n.cfg.maxUnread)}
	if _, err := n.ergo.Start(etf.Atom(name), mailboxTarget{m}, ergo.Decoded); err != nil {
		return nil, fmt.Errorf("mailbox %s: %w", name, err)
	}
	return m, nil
}

// PID returns the pid of the mailbox.
func (m *Mailbox) PID() etf.PID { return m.pid }

// Close closes the mailbox and discards its unread messages. Linked and monitoring processes see the exit
// reason normal. When Close returns, the mailbox's name is free.
func (m *Mailbox) Close() { m.CloseWith(gen.TerminateReasonNormal) }

// CloseWith is like Close, but uses the given exit reason; see [ExitReason]. A nil reason means normal.
func (m *Mailbox) CloseWith(reason error) {
	if reason == nil {
		reason = gen.TerminateReasonNormal
	}
	_ = m.node.ergo.SendExit(m.pid, reason) // fails only if the mailbox or the node is already stopping
	select {
	case <-m.ended:
	case <-m.node.done:
	}
}

// Receive returns the oldest unread message, blocking until one arrives or ctx is done. Once the mailbox is
// closed, it returns an error that wraps [ErrMailboxClosed] and the exit reason.
func (m *Mailbox) Receive(ctx context.Context) (Message, error) {
	for {
		m.mu.Lock()
		if len(m.items) > 0 {
			first := m.items[0]
			m.items[0] = item{}
			m.items = m.items[1:]
			m.account.Add(-first.size)
			m.trace = first.trace
			m.mu.Unlock()
			return first.Message, nil
		}
		more := m.more
		closed := m.closed
		reason := m.reason
		m.mu.Unlock()
		if closed {
			return Message{}, fmt.Errorf("%w: %w", ErrMailboxClosed, reason)
		}
		select {
		case <-more:
		case <-ctx.Done():
			return Message{}, ctx.Err()
		}
	}
}

// Send is like [Node.Send], with the mailbox as the sender. Messages from a mailbox to the same process
// arrive in order.
func (m *Mailbox) Send(ctx context.Context, to, message any) error {
	return m.node.sendAs(m.traced(ctx), m.pid, to, message)
}

// Cast sends a message from the mailbox in the format of gen_server:cast/2.
func (m *Mailbox) Cast(ctx context.Context, to, message any) error {
	return m.node.sendAs(m.traced(ctx), m.pid, to, castMessage(message))
}

// traced adds the trace token of the most recently received message to ctx, unless ctx already has one.
func (m *Mailbox) traced(ctx context.Context) context.Context {
	if process.TraceOf(ctx) != nil {
		return ctx
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return process.WithTrace(ctx, m.trace)
}

// Call is like [Node.Call], with the mailbox as the caller.
func (m *Mailbox) Call(ctx context.Context, to, request, reply any) error {
	return m.node.callAs(m.traced(ctx), m.pid, to, request, reply)
}

// Monitor monitors a process. The mailbox receives a [Down] message when the process exits; see
// [Node.Monitor].
func (m *Mailbox) Monitor(ctx context.Context, target any) (etf.Ref, error) {
	return m.node.Monitor(ctx, m.pid, target)
}

// Demonitor removes a monitor; see [Node.Demonitor].
func (m *Mailbox) Demonitor(ref etf.Ref) bool { return m.node.Demonitor(ref) }

// Link links the mailbox to a process. The mailbox receives an [Exit] message when the process exits; see
// [Node.Link].
func (m *Mailbox) Link(ctx context.Context, other etf.PID) error {
	return m.node.Link(ctx, m.pid, other)
}

// Unlink removes a link; see [Node.Unlink].
func (m *Mailbox) Unlink(other etf.PID) error { return m.node.Unlink(m.pid, other) }

// Exit sends an exit signal from the mailbox; see [Node.Exit].
func (m *Mailbox) Exit(to etf.PID, reason any) error { return m.node.Exit(m.pid, to, reason) }

// put queues a message. It fails if the mailbox is full, unless always is set.
func (m *Mailbox) put(msg Message, trace *process.Trace, always bool) error {
	term := msg.Body
	if r, ok := term.(*Request); ok {
		term = r.Body
	}
	size := itemOverhead + process.SizeOf(term)
	m.mu.Lock()
	defer m.mu.Unlock()
	if !always && !m.account.Fits(size) {
		return gen.ErrProcessMailboxFull
	}
	if m.closed {
		return gen.ErrProcessTerminated
	}
	m.items = append(m.items, item{msg, size, trace})
	m.account.Add(size)
	m.count++
	close(m.more)
	m.more = make(chan struct{})
	return nil
}

// mailboxTarget receives the signals that are sent to a Mailbox.
type mailboxTarget struct{ box *Mailbox }

func (t mailboxTarget) Started(pid etf.PID) { t.box.pid = pid }

func (t mailboxTarget) Deliver(m process.Message) error {
	_, isDown := m.Body.(Down) // DOWN messages bypass the mailbox limit, because each monitor sends only one
	return t.box.put(Message{From: m.From, Body: m.Body}, m.Trace, isDown)
}

func (t mailboxTarget) Call(in *process.Inbound) {
	if err := t.box.put(Message{From: in.From, Body: &Request{Body: in.Request, call: in}}, in.Trace, false); err != nil {
		t.box.node.processes.CountDropped(t.box.pid, err)
		in.Post(process.Overloaded)
	}
}

func (t mailboxTarget) Exit(e process.Exit) error {
	message := Message{From: e.From, Body: Exit{From: e.From, Reason: e.Reason}}
	err := t.box.put(message, nil, e.Linked)
	t.box.node.processes.CountDropped(t.box.pid, err)
	return nil
}

func (t mailboxTarget) Inspect(in *process.Inbound) {
	t.box.mu.Lock()
	waiting := len(t.box.items)
	size := t.box.account.Size()
	received := t.box.count
	t.box.mu.Unlock()
	in.Post(map[string]string{
		"messages": strconv.Itoa(waiting),
		"bytes":    strconv.Itoa(size),
		"received": strconv.FormatInt(received, 10),
	})
}

func (t mailboxTarget) Ended(reason error) {
	m := t.box
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	m.reason = reason
	m.items = nil
	m.account.Set(0)
	close(m.more)
	close(m.ended)
}
