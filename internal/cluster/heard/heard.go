// Package heard keeps track of nodes that announce themselves with heartbeats, and expires those that fall silent.
package heard

import (
	"maps"
	"slices"
	"time"

	"gonode/strategy"
)

// MaxNodes limits the number of nodes in a table, because their names come from the network.
const MaxNodes = 1024

// Lifetime returns how long a node is kept after its last heartbeat: four intervals, but at least 20 seconds. The
// minimum allows for Erlang nodes, which by default send a heartbeat every 5 seconds even if our interval is shorter.
func Lifetime(interval time.Duration) time.Duration { return 4 * max(interval, 5*time.Second) }

// Clock tells the time without the pauses of this process or its machine, during which no heartbeat could be heard. Of each
// pause, it counts at most Interval, so a silent node expires even if the pauses recur.
type Clock struct {
	Interval time.Duration // the longest time between two calls of Now, unless there is a pause

	last   time.Time
	paused time.Duration
}

// Now returns the current time, less all pauses.
func (c *Clock) Now() time.Time {
	now := time.Now()
	if !c.last.IsZero() {
		c.paused += max(0, now.Sub(c.last)-c.Interval)
	}
	c.last = now
	return now.Add(-c.paused)
}

// Table maps node names to their last heartbeat. T describes where a heartbeat came from.
type Table[T any] map[string]Entry[T]

// Entry describes the last heartbeat of a node.
type Entry[T any] struct {
	From    T
	Expires time.Time
}

// Put records a heartbeat and reports whether the node is new. If the table is full, a new node is not added and ok is
// false.
func (t Table[T]) Put(name string, from T, expires time.Time) (added, ok bool) {
	_, known := t[name]
	if !known && len(t) >= MaxNodes {
		return false, false
	}
	t[name] = Entry[T]{from, expires}
	return !known, true
}

// Renew sets the expiry time of every node.
func (t Table[T]) Renew(expires time.Time) {
	for name, e := range t {
		t[name] = Entry[T]{e.From, expires}
	}
}

// Sweep removes expired nodes and reports whether there were any.
func (t Table[T]) Sweep(now time.Time) (changed bool) {
	before := len(t)
	maps.DeleteFunc(t, func(_ string, e Entry[T]) bool { return !now.Before(e.Expires) })
	return len(t) != before
}

// List returns the nodes, sorted by name. It calls the given function to get each node's Origin.
func (t Table[T]) List(origin func(from T) string) []strategy.Node {
	nodes := make([]strategy.Node, 0, len(t))
	for _, name := range slices.Sorted(maps.Keys(t)) {
		nodes = append(nodes, strategy.Node{Name: name, Origin: origin(t[name].From), Basis: strategy.BasisHeartbeat})
	}
	return nodes
}
