package phoenix

import (
	"context"
	"errors"
	"iter"
	"sync"

	"gonode/etf"
)

// ErrClosed is the error that a subscription reports after Close is called or its node shuts down. The errors from
// [PubSub.Wait] and [Presence.Track] wrap it if the node shuts down while they wait.
var ErrClosed = errors.New("phoenix: subscription closed")

// Message is a message that was broadcast to a topic.
type Message struct {
	Topic string

	// Event is the name of an event, as sent by MyAppWeb.Endpoint.broadcast/3 and PubSub.BroadcastEvent. It is empty for
	// other messages.
	Event string

	body etf.Raw
}

func newMessage(topic string, body etf.Raw) Message {
	if body.Module() == eventStruct {
		var e event[etf.Raw]
		if etf.Convert(body, &e) == nil {
			return Message{Topic: topic, Event: e.Event, body: e.Payload}
		}
	}
	return Message{Topic: topic, body: body}
}

// Decode stores the message in the value that v points to, as etf.Unmarshal does. If the message is an event, it stores
// the payload, and reads types with a MarshalJSON method as [etf.FromJSON] does.
func (m Message) Decode(v any) error {
	if m.Event != "" {
		v = etf.FromJSON(v)
	}
	return etf.Convert(m.body, v)
}

// String returns the value that Decode would store, formatted as an Erlang term.
func (m Message) String() string {
	var term any
	if err := m.Decode(&term); err != nil {
		return err.Error()
	}
	return etf.Format(term)
}

// A Subscription receives the messages of one topic. It is created by [PubSub.Subscribe], and is usually read by a
// single goroutine. If several goroutines read it, each message is delivered to one of them.
//
// A subscription buffers up to 64 MiB of unread messages. While the subscriptions of a PubSub together take more than a quarter of
// the memory limit, each keeps at most 10,000. Beyond that, the oldest messages are dropped and a warning is logged, so a slow
// reader does not block senders or other subscribers.
type Subscription struct {
	ps    *PubSub
	topic string
	stop  func() bool // stops watching the context passed to Subscribe; may be nil

	mu      sync.Mutex
	queue   []Message
	size    int           // total size of the queued messages
	more    chan struct{} // closed when the queue or err changes, and then replaced
	dropped uint64
	lagging bool // messages have been dropped since the queue was last empty
	err     error
}

const (
	maxQueueSize     = 64 << 20 // the limit on a Subscription's queue in bytes, unless memory is scarce
	reservedMessages = 10_000   // how many messages it may keep although other subscriptions have used up PubSub.budget
)

// size returns the approximate number of bytes that m takes in a queue.
func (m Message) size() int {
	const overhead = 200 // the Message, and the rest of the broadcast
	return overhead + m.body.Size()
}

func newSubscription(ps *PubSub, topic string) *Subscription {
	return &Subscription{ps: ps, topic: topic, more: make(chan struct{})}
}

// All returns an iterator over the messages. The iteration stops when the subscription is closed, and Err then
// reports the reason. Breaking out of the loop closes the subscription.
func (s *Subscription) All() iter.Seq[Message] {
	return func(yield func(Message) bool) {
		defer s.Close()
		for {
			m, err := s.Next(context.Background())
			if err != nil || !yield(m) {
				return
			}
		}
	}
}

// Next returns the next message, blocking until one arrives or ctx is done. Once the subscription is closed, Next
// returns the same error as Err.
func (s *Subscription) Next(ctx context.Context) (Message, error) {
	for {
		s.mu.Lock()
		if s.err != nil || len(s.queue) > 0 {
			defer s.mu.Unlock()
			return s.shift(), s.err
		}
		more := s.more
		s.mu.Unlock()
		select {
		case <-more:
		case <-ctx.Done():
			return Message{}, context.Cause(ctx)
		}
	}
}

// Err returns nil while the subscription is open. Afterwards, it returns the reason why the subscription was closed,
// such as [ErrClosed] or the cause of its context.
func (s *Subscription) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Dropped returns the number of messages that were dropped because the buffer was full.
func (s *Subscription) Dropped() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dropped
}

// Close closes the subscription and discards unread messages.
func (s *Subscription) Close() { s.leave(ErrClosed) }

func (s *Subscription) leave(err error) {
	s.ps.remove(s)
	s.end(err)
}

func (s *Subscription) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return
	}
	s.err = err
	s.queue = nil
	s.grow(-s.size)
	if s.stop != nil {
		s.stop()
	}
	s.wake()
}

// push adds a message. It never blocks. It reports whether the subscription has begun to drop messages, which it does
// only once until the reader has caught up.
func (s *Subscription) push(m Message) (overflowed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return false
	}
	if len(s.queue) == 0 {
		s.lagging = false
	}
	wasLagging := s.lagging
	s.queue = append(s.queue, m)
	s.grow(m.size())
	for s.isOverfull() {
		s.shift()
		s.dropped++
		s.lagging = true
	}
	s.wake()
	return s.lagging && !wasLagging
}

// The methods below are called with the lock held.

// isOverfull reports whether the queue exceeds a limit. A single message may have any size.
func (s *Subscription) isOverfull() bool {
	if s.size > min(maxQueueSize, s.ps.budget) {
		return len(s.queue) > 1
	}
	return len(s.queue) > reservedMessages && s.ps.queued.Load() > int64(s.ps.budget)
}

func (s *Subscription) grow(bytes int) {
	s.size += bytes
	s.ps.queued.Add(int64(bytes))
}

// shift removes and returns the oldest message, if there is one.
func (s *Subscription) shift() (m Message) {
	if len(s.queue) > 0 {
		m = s.queue[0]
		s.queue[0] = Message{}
		s.queue = s.queue[1:]
		s.grow(-m.size())
	}
	return m
}

func (s *Subscription) wake() {
	close(s.more)
	s.more = make(chan struct{})
}
