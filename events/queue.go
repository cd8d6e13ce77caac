package events

import "slices"

// queue holds the events that a subscriber hasn't read yet. When it overflows, it drops discovery events first, except for
// the latest problems, and then each NodeUp together with the NodeDown that follows it. This leaves at most two events per
// node, so the subscriber still sees NodeUp and NodeDown alternate, and learns the latest state of each node. Initial
// events are never dropped.
type queue struct {
	events  []Event
	initial int // the number of initial events, which are at the front
	buffer  int // the configured limit, which doesn't count initial events
	limit   int // the current limit, which can exceed buffer if there are many nodes

	skipped Skipped // dropped events that haven't been reported to the subscriber yet
	dropped uint64  // the total number of dropped events
}

func newQueue(buffer int) queue { return queue{buffer: buffer, limit: buffer} }

func (q *queue) len() int { return len(q.events) }

// begin adds the subscription's initial events.
func (q *queue) begin(events ...Event) {
	q.events = append(q.events, events...)
	q.initial += len(events)
}

func (q *queue) push(ev Event) {
	q.events = append(q.events, ev)
	if len(q.events)-q.initial > q.limit {
		q.shrink()
		// With many nodes, the limit has to grow. Setting it to twice the current length keeps the amortized cost of
		// shrink constant.
		q.limit = max(q.buffer, 2*(len(q.events)-q.initial))
	}
}

// pop removes the oldest event. It returns nil if there is none.
func (q *queue) pop() Event {
	if q.initial == 0 && q.skipped.Count > 0 {
		ev := q.skipped
		q.skipped = Skipped{}
		return ev
	}
	if len(q.events) == 0 {
		return nil
	}
	ev := q.events[0]
	q.events[0] = nil
	q.events = q.events[1:]
	q.initial = max(q.initial-1, 0)
	if len(q.events) == 0 {
		q.events, q.limit = nil, q.buffer // free the memory
	}
	return ev
}

// clear drops all events without counting them as skipped.
func (q *queue) clear() {
	q.events = nil
	q.initial = 0
	q.skipped = Skipped{}
}

// shrink drops events as described in the comment on the queue type.
func (q *queue) shrink() {
	events := q.events[q.initial:]
	room := q.buffer / 2 // for problems
	for i, ev := range slices.Backward(events) {
		if _, isProblem := ev.(Problem); isProblem && room > 0 {
			room--
		} else if isDiscovery(ev) {
			q.drop(events, i)
		}
	}
	q.deleteFunc(isDropped)
	if len(q.events)-q.initial > q.buffer/2 {
		q.dropPairs()
	}
}

// isDiscovery reports whether a published event is delivered only to subscriptions with the Discovery option.
func isDiscovery(ev Event) bool {
	_, isAboutNode := ev.(nodeEvent)
	return !isAboutNode
}

// dropPairs drops every NodeUp together with the NodeDown that follows it. It keeps the pair if the NodeUp is a replay,
// because the subscriber may already consider that node up, and would then need the NodeDown.
func (q *queue) dropPairs() {
	events := q.events[q.initial:]
	ups := make(map[string]int) // index of the last NodeUp by node
	for i, ev := range events {
		switch ev := ev.(type) {
		case NodeUp:
			if ev.Initial {
				delete(ups, ev.Node)
			} else {
				ups[ev.Node] = i
			}
		case NodeDown:
			if up, ok := ups[ev.Node]; ok {
				q.drop(events, up)
				q.drop(events, i)
				delete(ups, ev.Node)
			}
		}
	}
	q.deleteFunc(isDropped)
}

// deleteFunc removes events without counting them as skipped. del must not select initial events.
func (q *queue) deleteFunc(del func(Event) bool) { q.events = slices.DeleteFunc(q.events, del) }

func isDropped(ev Event) bool { return ev == nil }

// drop replaces an event with nil and counts it as skipped.
func (q *queue) drop(events []Event, i int) {
	if seq, at := events[i].stamp(); seq > q.skipped.Seq {
		q.skipped.Seq, q.skipped.Time = seq, at
	}
	q.skipped.Count++
	q.dropped++
	events[i] = nil
}
