package events

import (
	"time"

	"gonode/dist"
)

// rejoinWait is how long a feed waits for other nodes to return after this node was cut off. Replies wait too, so it has to
// stay below the five seconds of gen_server:call/2.
const rejoinWait = 3 * time.Second

// outage is the state with which a feed avoids reporting healthy nodes as down when this node is cut off or paused. This node
// then loses all its connections, and notices that in any order. The feed takes three steps:
//
//  1. Before it sends a NodeDown, it tests the link with an empty batch. If the link is dead, the NodeDown stays in the
//     backlogs. A batch can't be taken back, because it may have arrived.
//  2. After the reconnect, it waits up to rejoinWait for the nodes that are still down.
//  3. It drops the events of the nodes that have returned without a restart.
type outage struct {
	needsLinkTest bool          // a NodeDown has been queued since the last test
	waitLeft      time.Duration // what remains of rejoinWait; zero unless this node was cut off
}

// requestLinkTest makes the next batch a test of the link, unless a test is under way. Otherwise, a steady stream of NodeDown
// events could keep the feed testing forever.
func (f *feed) requestLinkTest() {
	if f.batch == nil || !f.batch.isEmpty() {
		f.outage.needsLinkTest = true
	}
}

// checkCutOff prepares the wait for other nodes if down suggests that this node is cut off.
func (f *feed) checkCutOff(down NodeDown) {
	timedOut := down.Node == string(f.node) && down.Reason == dist.ReasonTickTimeout
	if timedOut || len(f.core.members) == 0 {
		f.outage.waitLeft = rejoinWait
	}
}

// dropMissedEvents drops the events that no longer matter after a reconnect. It reports whether the backlogs still have a
// NodeDown that the node's return would cancel.
func (f *feed) dropMissedEvents() (mayReturn bool) {
	drop := func(backlog *queue, o options, replays bool) {
		backlog.dropPairs()
		if o.connectionID { // the subscriber follows connections, and the old one has ended
			return
		}
		if backlog.dropReconnects(replays) {
			mayReturn = true
		}
	}
	for _, g := range f.groups {
		drop(&g.backlog, g.options, false)
	}
	for sub := range f.eachPending {
		drop(&sub.backlog, sub.options, sub.replays)
	}
	return mayReturn
}

// dropReconnects drops each NodeDown together with the NodeUp that follows it, if the creation shows that the node hasn't
// restarted. If the subscriber has requested a replay, each node that is up keeps one NodeUp. dropReconnects reports whether
// a NodeDown remains that a later call might drop.
func (q *queue) dropReconnects(replays bool) (mayReturn bool) {
	events := q.events[q.initial:]
	downs := make(map[string]int) // index of the NodeDown by node
	hasUp := make(map[string]bool)
	for i, ev := range events {
		switch ev := ev.(type) {
		case NodeDown:
			if ev.Creation > maxReusedCreation {
				downs[ev.Node] = i
			}
		case NodeUp:
			down, wasDown := downs[ev.Node]
			if wasDown && events[down].(NodeDown).Creation == ev.Creation {
				q.drop(events, down)
				if replays && !hasUp[ev.Node] {
					ev.Initial = true // it is part of the replay now; see dropPairs
					events[i] = ev
				} else {
					q.drop(events, i)
				}
			}
			delete(downs, ev.Node)
			hasUp[ev.Node] = true
		}
	}
	q.deleteFunc(isDropped)
	return len(downs) > 0
}
