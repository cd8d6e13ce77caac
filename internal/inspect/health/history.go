package health

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
)

const (
	historyTime = time.Hour
	leastStep   = 10 * time.Second // between the points that are kept
	mostPoints  = 60               // in the line of a node
)

// History keeps the statistics of nodes for an hour, even across restarts. The zero value is empty.
type History struct {
	nodes map[string][]Point // oldest first
}

// Point holds the peak values of a node in one time step.
type Point struct {
	Time    int64   `json:"time"`    // at which the step begins, in Unix seconds
	CPU     float64 `json:"cpu"`     // in percent of all schedulers
	Memory  int64   `json:"memory"`  // in bytes
	Mailbox int64   `json:"mailbox"` // length of the longest mailbox
	Blocked int64   `json:"blocked"` // see Figures
	Errors  float64 `json:"errors"`  // logged per second
}

// Trends holds a time series for each node. Steps in which a node didn't respond have no point.
type Trends struct {
	Step  int64              `json:"step_s"` // the same for all lines
	Nodes map[string][]Point `json:"nodes"`
}

// Add adds the latest pulse of a node, if there is one before it to compare its CPU time with.
func (h *History) Add(n *Node) {
	pulses := recent(n.Pulses, 2)
	isEarly := n.Scan == nil && len(n.Pulses) <= 3 // its mailboxes would seem to have been empty
	if pulses == nil || pulses[1].Silent || isEarly {
		return
	}
	f := n.Figures()
	p := Point{pulses[1].At.Unix(), 0, f.Memory, f.Mailbox, *cmp.Or(f.Blocked, new(int64)), *cmp.Or(f.Errors, new(float64))}
	if cpu := cpuUsage(pulses[0], pulses[1]); cpu != nil {
		p.CPU = math.Round(10**cpu) / 10
	}
	if h.nodes == nil {
		h.nodes = map[string][]Point{}
	}
	h.nodes[n.Name] = addPoint(h.nodes[n.Name], p, leastStep)
}

// addPoint adds a point to a line, or to its last point if both are in the same step.
func addPoint(line []Point, p Point, step time.Duration) []Point {
	p.Time -= p.Time % int64(step.Seconds())
	if len(line) == 0 || line[len(line)-1].Time < p.Time {
		return append(line, p)
	}
	last := &line[len(line)-1]
	last.CPU = max(last.CPU, p.CPU)
	last.Memory = max(last.Memory, p.Memory)
	last.Mailbox = max(last.Mailbox, p.Mailbox)
	last.Blocked = max(last.Blocked, p.Blocked)
	last.Errors = max(last.Errors, p.Errors)
	return line
}

// Forget removes what is older than an hour, and with it the names of nodes that have left.
func (h *History) Forget(now time.Time) {
	oldest := now.Add(-historyTime).Unix()
	for name, line := range h.nodes {
		h.nodes[name] = slices.DeleteFunc(line, func(p Point) bool { return p.Time <= oldest })
	}
	maps.DeleteFunc(h.nodes, func(_ string, line []Point) bool { return len(line) == 0 })
}

// Trends returns all lines, with steps so long that none has too many points.
func (h *History) Trends(now time.Time) Trends {
	var span time.Duration
	for _, line := range h.nodes {
		span = max(span, now.Sub(time.Unix(line[0].Time, 0)))
	}
	step := (min(span, historyTime)/mostPoints + leastStep - 1).Truncate(leastStep)
	step = max(step, leastStep)

	t := Trends{Step: int64(step.Seconds()), Nodes: make(map[string][]Point, len(h.nodes))}
	for name, line := range h.nodes {
		for _, p := range line {
			t.Nodes[name] = addPoint(t.Nodes[name], p, step)
		}
	}
	return t
}
