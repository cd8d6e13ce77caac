package events

import (
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
)

// maxSubscribers is how many processes can subscribe to a server, including those on disconnected nodes.
const maxSubscribers = 100_000

// core is the logic of the event server. It has no goroutines, locks or clock, and acts only through the effects
// interface. It handles requests and limits the number of subscribers. Each node with subscribers has a feed, which
// delivers their events.
type core struct {
	effects
	log   *slog.Logger
	self  etf.Atom // the name of this node
	limit int

	members     []NodeUp // the nodes that are up, according to the events so far
	feeds       map[etf.Atom]*feed
	subscribers int   // total across all feeds
	full        bool  // the warning about the limit has been logged
	lastID      int64 // the latest ID given to a feed, group or batch
}

// effects lists the side effects that a core can have. Its methods never call back into the core synchronously.
type effects interface {
	send(to etf.PID, message any)
	reply(*call)
	monitor(etf.PID) error // on success, core.processDown is called when the monitor fires
	demonitor(etf.PID)
	lacks(node etf.Atom, features dist.Flags) bool
	startRelay(node etf.Atom, feed int64) // an Erlang node responds through core.relayMessage
	after(d time.Duration, f func()) (cancel func())
}

// call is a request whose sender waits for a reply.
type call struct {
	from   etf.PID
	ref    etf.Ref
	result any
	filter *options // set for a members request; core.complete uses it to compute the result
}

func newCore(self etf.Atom, e effects, log *slog.Logger) *core {
	return &core{effects: e, log: log, self: self, limit: maxSubscribers, feeds: make(map[etf.Atom]*feed)}
}

func (c *core) newID() int64 {
	c.lastID++
	return c.lastID
}

// publish passes events to the subscribers.
func (c *core) publish(events ...nodeEvent) {
	for _, ev := range events {
		switch ev := ev.(type) {
		case NodeUp:
			c.members = append(c.members, ev)
		case NodeDown:
			c.members = slices.DeleteFunc(c.members, func(up NodeUp) bool { return up.Node == ev.Node })
		}
		for _, f := range c.feeds {
			f.publish(ev)
		}
	}
	for _, f := range c.feeds {
		f.flush()
	}
}

// member returns the NodeUp event of a node that is currently up.
func (c *core) member(node etf.Atom) (NodeUp, bool) {
	i := slices.IndexFunc(c.members, func(up NodeUp) bool { return etf.Atom(up.Node) == node })
	if i < 0 {
		return NodeUp{}, false
	}
	return c.members[i], true
}

// request handles a request. call is nil for a cast or a plain message.
func (c *core) request(r request, call *call) {
	var result any = atomOK
	if r.action == atomSubscribe {
		hasRoom := c.subscribe(r.pid, r.options)
		if !hasRoom {
			result = etf.Tuple{atomError, atomSystemLimit}
		}
	}
	f, sub := c.find(r.pid)
	if r.action == atomUnsubscribe && sub != nil {
		f.unsubscribe(sub)
	}
	if call != nil {
		call.result = result
		if r.action == atomMembers {
			call.filter = &r.options
		}
		if sub != nil && c.repliesAfterEvents(f, call) {
			f.replyAfterEvents(sub, call)
		} else {
			c.reply(c.complete(call))
		}
	}
	if f != nil {
		f.flush()
	}
}

// repliesAfterEvents reports whether the reply to a call about a subscriber of f waits until that subscriber has received
// its earlier events. A caller on a third node can't observe that order, and shouldn't have to wait for a subscriber that
// may be hung.
func (c *core) repliesAfterEvents(f *feed, call *call) bool {
	if !f.connected {
		return false
	}
	_, isRemote := c.member(call.from.Node)
	return !isRemote || call.from.Node == f.node
}

// complete fills in the result of a members request with the nodes that are up now.
func (c *core) complete(call *call) *call {
	if call.filter != nil {
		names := etf.List{}
		for _, up := range c.members {
			if call.filter.wants(up) {
				names = append(names, etf.Atom(up.Node))
			}
		}
		call.result = names
	}
	return call
}

// find returns the feed for pid's node and pid's subscription to it. Either may be nil.
func (c *core) find(pid etf.PID) (*feed, *subscriber) {
	if f := c.feeds[pid.Node]; f != nil {
		return f, f.subscribers[pid]
	}
	return nil, nil
}

// subscribe adds a subscriber, or replaces its options. It returns false if there is no room.
func (c *core) subscribe(pid etf.PID, o options) bool {
	if _, up := c.member(pid.Node); !up && c.lacksMonitors(pid.Node) {
		return true // the subscription has already ended with its connection
	}
	if _, sub := c.find(pid); sub == nil {
		if !c.makeRoom() {
			return false
		}
	}
	if c.feeds[pid.Node] == nil {
		c.feeds[pid.Node] = newFeed(c, pid)
	}
	c.feeds[pid.Node].subscribe(pid, o)
	return true
}

// lacksMonitors reports whether a node can't tell the server that a subscriber has exited.
func (c *core) lacksMonitors(node etf.Atom) bool {
	return c.lacks(node, dist.FlagDistMonitor|dist.FlagDistMonitorName)
}

// makeRoom reports whether there is room for another subscriber. At the limit, it evicts a subscriber from the node that
// has been disconnected the longest.
func (c *core) makeRoom() bool {
	if c.subscribers < c.limit {
		if c.subscribers <= c.limit/2 {
			c.full = false
		}
		return true
	}
	if !c.full {
		c.full = true
		c.log.Warn("too many event subscribers; removing disconnected ones and refusing new ones", "limit", c.limit)
	}
	oldest := c.longestDisconnected()
	if oldest == nil {
		return false
	}
	for _, sub := range oldest.subscribers { // any one of them
		oldest.remove(sub)
		oldest.flush()
		return true
	}
	return false
}

// longestDisconnected returns the feed whose node has been down the longest, or nil if all are up.
func (c *core) longestDisconnected() *feed {
	var oldest *feed
	for _, f := range c.feeds {
		if f.connected {
			continue
		}
		if oldest == nil || f.downSeq < oldest.downSeq {
			oldest = f
		}
	}
	return oldest
}

// processDown is called when the monitor on a subscriber or a relay fires.
func (c *core) processDown(pid etf.PID, reason error) {
	f, sub := c.find(pid)
	switch {
	case f == nil:
		return
	case errors.Is(reason, gen.ErrNoConnection) && pid.Node != c.self:
		f.interrupted()
	case pid == f.relay:
		f.relayExited()
	case sub != nil:
		f.remove(sub)
	}
	f.flush()
}

// close ends all subscriptions.
func (c *core) close() {
	for _, f := range c.feeds {
		f.close()
	}
}

// counts returns the counters that Erlang's tools show for the server.
func (c *core) counts() map[string]string {
	suspended, relays := 0, 0
	for _, f := range c.feeds {
		if f.suspended {
			suspended += len(f.subscribers)
		}
		if f.hasRelay() {
			relays++
		}
	}
	return map[string]string{
		"subscribers":  strconv.Itoa(c.subscribers - suspended),
		"disconnected": strconv.Itoa(suspended),
		"relays":       strconv.Itoa(relays),
	}
}
