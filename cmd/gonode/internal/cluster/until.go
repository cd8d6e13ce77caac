package cluster

import (
	"context"
	"errors"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"gonode/cmd/gonode/internal/remote"
	"gonode/dist"
	"gonode/internal/cli"
	"gonode/internal/format/eventjson"
	"gonode/internal/util/pace"
)

// condition is the value of --until.
type condition struct {
	text string
	op   string // "up", "down", or an operator that compares the member count with n
	n    int
	node string
}

// parseCondition parses members>=2, up a@host or down a@host.
func parseCondition(s string) (*condition, error) {
	if m := regexp.MustCompile(`^\s*members\s*(>=|<=|==|!=|=|>|<)\s*(\d{1,9})\s*$`).FindStringSubmatch(s); m != nil {
		n, _ := strconv.Atoi(m[2]) // only digits
		return &condition{text: s, op: m[1], n: n}, nil
	}
	word, name, _ := strings.Cut(strings.TrimSpace(s), " ")
	if word != "up" && word != "down" {
		return nil, errors.New("want members>=2 (or <=, >, <, =, !=), 'up a@host' or 'down a@host'")
	}
	target, err := cli.ParseTarget(name)
	return &condition{text: s, op: word, node: target}, err
}

// tracker tracks the members and checks the condition after each event.
type tracker struct {
	*condition
	polls bool // count members by polling, because this node may not be connected to all of them
	met   atomic.Bool
	onMet func() // called if the condition is met without an event

	mu       sync.Mutex
	up       map[string]bool // whether each member is visible
	unknown  map[string]bool // the same for the members from before a reset that haven't been listed again
	creation string          // of the watched node, from the IDs of its events
	synced   bool
	gone     bool // the node in a "down" condition has gone down
}

func newTracker(c *condition, polls bool) *tracker {
	if c == nil {
		c = &condition{}
	}
	countsMembers := c.op != "" && c.node == ""
	return &tracker{condition: c, polls: polls && countsMembers, up: map[string]bool{}, unknown: map[string]bool{}, onMet: func() {}}
}

// poll queries a node's members until the condition is met or ctx is done. It fails if the node can't list them.
func (c *tracker) poll(ctx context.Context, t remote.Target) error {
	for pace.Sleep(ctx, pollTime) {
		switch peers, err := t.Peers(ctx); {
		case errors.Is(err, dist.ErrUnsupported):
			return refusal{err}
		case err == nil && c.matchesCount(countVisible(peers)):
			c.met.Store(true)
			return nil
		}
	}
	return nil
}

// reset clears the known members, because the event stream is about to list them again.
func (c *tracker) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.Copy(c.unknown, c.up)
	c.synced = false
	c.up = map[string]bool{}
}

// update applies an event and reports whether the condition is met. The condition is not checked until all initial
// members are known.
func (c *tracker) update(ev eventjson.Event) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch ev.Name {
	case eventjson.NodeUp:
		if c.node != "" && cli.Matches(c.node, ev.Node) {
			c.node = ev.Node // use the full name, since the user may have omitted the host
		}
		c.up[ev.Node] = ev.Hidden == nil || !*ev.Hidden
		delete(c.unknown, ev.Node)
	case eventjson.NodeDown:
		delete(c.up, ev.Node)
		if ev.Node == c.node {
			c.gone = true
		}
	case eventjson.Synced:
		c.sync(ev.ID)
	}
	return c.check()
}

// check reports whether the condition is met. The caller holds mu.
func (c *tracker) check() bool {
	if c.synced && c.holds() {
		c.met.Store(true)
	}
	return c.met.Load()
}

// sync handles the end of the list of members. Known members that aren't in the list count as down. If the watched node
// has restarted, they first get rejoinTime to reconnect. The caller holds mu.
func (c *tracker) sync(eventID string) {
	c.synced = true
	creation, _, _ := strings.Cut(eventID, "-")
	switch {
	case creation == c.creation:
		c.dropUnknown()
	case len(c.unknown) > 0:
		time.AfterFunc(rejoinTime, func() { c.stopWaiting(creation) })
	}
	c.creation = creation
}

// rejoinTime is how long a node that has restarted gets to reconnect to its members.
const rejoinTime = 15 * time.Second

// stopWaiting gives up on the members that haven't returned, unless the watched node has restarted again.
func (c *tracker) stopWaiting(creation string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if creation != c.creation || !c.synced {
		return
	}
	c.dropUnknown()
	if c.check() {
		c.onMet()
	}
}

// dropUnknown treats the members that haven't been listed again as down. The caller holds mu.
func (c *tracker) dropUnknown() {
	if _, isMissing := c.unknown[c.node]; isMissing {
		c.gone = true
	}
	clear(c.unknown)
}

func (c *tracker) holds() bool {
	_, up := c.up[c.node]
	switch {
	case c.op == "up":
		return up
	case c.op == "down":
		return c.gone
	case c.polls:
		return false
	}
	n := countTrue(c.up)
	return c.matchesCount(n) && c.matchesCount(n+countTrue(c.unknown))
}

func countTrue(set map[string]bool) int {
	n := 0
	for _, value := range set {
		if value {
			n++
		}
	}
	return n
}

func (c *condition) matchesCount(n int) bool {
	switch c.op {
	case ">=":
		return n >= c.n
	case "<=":
		return n <= c.n
	case ">":
		return n > c.n
	case "<":
		return n < c.n
	case "!=":
		return n != c.n
	case "=", "==":
		return n == c.n
	}
	return false
}
