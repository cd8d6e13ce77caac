package health

import (
	"maps"
	"math"
	"slices"
	"time"
)

const (
	historyTime = time.Hour
	minStep     = 10 * time.Second // the resolution of the stored series
	maxPoints   = 60               // the approximate number of points per node that Trends returns
)

// History keeps the statistics of nodes for an hour, even if the nodes restart. The zero value is empty.
type History struct {
	nodes map[string][]Point // oldest first
}

// Point holds the peak values of a node in one time step.
type Point struct {
	Time    int64   `json:"time"`    // the start of the step, in Unix seconds
	CPU     float64 `json:"cpu"`     // in percent of all schedulers
	Memory  int64   `json:"memory"`  // in bytes
	Mailbox int64   `json:"mailbox"` // length of the longest mailbox
	Blocked int64   `json:"blocked"` // the number of blocked processes; see Figures.Blocked
	Errors  float64 `json:"errors"`  // errors logged per second
}

// Trends holds a time series for each node. Steps in which a node didn't respond have no point.
type Trends struct {
	Step  int64              `json:"step_s"` // in seconds; the same for all nodes
	Nodes map[string][]Point `json:"nodes"`
}

// Add records the latest pulse of a node. It ignores the node's first pulse, because computing CPU usage takes two pulses.
func (h *History) Add(n *Node) {
	pulses := recent(n.Pulses, 2)
	if pulses == nil || pulses[1].Silent {
		return
	}
	if n.Scan == nil && len(n.Pulses) <= 3 { // the first queries are still running, so the mailboxes would appear empty
		return
	}
	f := n.Figures()
	p := Point{Time: pulses[1].At.Unix(), Memory: f.Memory, Mailbox: f.Mailbox}
	if f.Blocked != nil {
		p.Blocked = *f.Blocked
	}
	if f.Errors != nil {
		p.Errors = *f.Errors
	}
	if cpu := cpuUsage(pulses[0], pulses[1]); cpu != nil {
		p.CPU = math.Round(*cpu*10) / 10
	}
	if h.nodes == nil {
		h.nodes = map[string][]Point{}
	}
	h.nodes[n.Name] = addPoint(h.nodes[n.Name], p, minStep)
}

// addPoint appends p to a series, or merges it into the last point if both are in the same step.
func addPoint(series []Point, p Point, step time.Duration) []Point {
	p.Time -= p.Time % int64(step.Seconds())
	if len(series) == 0 || series[len(series)-1].Time < p.Time {
		return append(series, p)
	}
	last := &series[len(series)-1]
	last.CPU = max(last.CPU, p.CPU)
	last.Memory = max(last.Memory, p.Memory)
	last.Mailbox = max(last.Mailbox, p.Mailbox)
	last.Blocked = max(last.Blocked, p.Blocked)
	last.Errors = max(last.Errors, p.Errors)
	return series
}

// Forget removes points that are older than an hour, and nodes that have no points left.
func (h *History) Forget(now time.Time) {
	oldest := now.Add(-historyTime).Unix()
	for name, series := range h.nodes {
		h.nodes[name] = slices.DeleteFunc(series, func(p Point) bool { return p.Time <= oldest })
	}
	maps.DeleteFunc(h.nodes, func(_ string, series []Point) bool { return len(series) == 0 })
}

// Trends returns the series of all nodes. It chooses the step to limit each series to about maxPoints points.
func (h *History) Trends(now time.Time) Trends {
	var span time.Duration
	for _, series := range h.nodes {
		span = max(span, now.Sub(time.Unix(series[0].Time, 0)))
	}
	exact := min(span, historyTime) / maxPoints
	step := max(minStep, (exact + minStep - 1).Truncate(minStep)) // rounded up

	t := Trends{Step: int64(step.Seconds()), Nodes: make(map[string][]Point, len(h.nodes))}
	for name, series := range h.nodes {
		for _, p := range series {
			t.Nodes[name] = addPoint(t.Nodes[name], p, step)
		}
	}
	return t
}
