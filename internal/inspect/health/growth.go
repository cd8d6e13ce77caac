package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

var growthRule = rule{
	area:  "memory growth",
	kinds: []string{KindTables, KindGrowth},
	needs: []Query{QueryMemory, QueryContainer},
	find:  perNode(growth),
}

const (
	minGrowth = 1 << 20          // in bytes per second; slower growth is ignored
	burstTime = 10 * time.Second // how long binaries and heaps may grow before a garbage collection is expected
)

// Inside is a report on the largest and busiest processes, tables and queues of a node.
type Inside struct {
	At      time.Time `json:"at"`                // by our clock
	Largest []Process `json:"largest"`           // sorted by memory, including binaries
	Busiest []Process `json:"busiest,omitempty"` // sorted by Process.Work
	Tables  []Table   `json:"tables,omitempty"`  // the largest first
	Queues  []Queue   `json:"queues,omitempty"`  // RabbitMQ queues, the longest first

	CommonPlace Tally `json:"common_place,omitzero" etf:"common_place"` // the most common current function of the processes
	PortOwner   Tally `json:"port_owner,omitzero" etf:"port_owner"`     // the process that owns the most ports
}

// Tally is a name with a count.
type Tally struct {
	Name  string `json:"name"`
	Count int64  `json:"count"`
}

// Process describes the resource usage of a process.
type Process struct {
	Name     string `json:"name"`     // its registered name, or its pid and initial function
	Memory   int64  `json:"memory"`   // in bytes, excluding large binaries
	Binaries int64  `json:"binaries"` // its share of large binaries, in bytes
	Messages int64  `json:"messages"`
	Work     int64  `json:"work"` // reductions per second; a Go node counts messages and calls instead
}

// Table describes an ETS table.
type Table struct {
	Name  string `json:"name"`
	Owner string `json:"owner"`
	Bytes int64  `json:"bytes"`
}

// memoryPart is a type of memory whose growth is checked.
type memoryPart struct {
	kind  string
	name  string        // the name that appears in the message "... memory is growing"
	least time.Duration // how long the memory must grow before the growth is reported
	size  func(Pulse) int64
	owner func(*Inside) string // returns a phrase that names the largest consumer
	fix   string
}

var memoryParts = []memoryPart{
	{
		kind:  KindTables,
		name:  "ETS",
		size:  func(p Pulse) int64 { return p.Tables },
		owner: (*Inside).largestTable,
		fix:   "Look for entries that are never deleted, such as those of an unbounded cache.",
	},
	{
		kind:  KindGrowth,
		name:  "Binary",
		least: burstTime,
		size:  func(p Pulse) int64 { return p.Binaries },
		owner: func(in *Inside) string { return in.holder(func(p Process) int64 { return p.Binaries }) },
		fix: "Look for binaries that a process or a table holds on to. A sub-binary keeps the whole original binary alive, unless " +
			"you copy it with binary:copy/1.",
	},
	{
		kind:  KindGrowth,
		name:  "Process",
		least: burstTime,
		size:  func(p Pulse) int64 { return p.Heaps },
		owner: func(in *Inside) string { return in.holder(func(p Process) int64 { return p.Memory }) },
		fix:   "Look for process state or mailboxes that keep growing, and for processes that never exit.",
	},
}

func (in *Inside) largestTable() string {
	if len(in.Tables) == 0 {
		return ""
	}
	return "; the largest table is " + Module(in.Tables[0].Name) + ", owned by " + Module(in.Tables[0].Owner)
}

// holder returns a phrase that names the process holding the most memory, as measured by held. It returns "" if that amount
// is too small to explain the growth.
func (in *Inside) holder(held func(Process) int64) string {
	if len(in.Largest) == 0 {
		return ""
	}
	p := slices.MaxFunc(in.Largest, func(a, b Process) int { return cmp.Compare(held(a), held(b)) })
	if held(p) < minGrowth*int64(burstTime.Seconds()) {
		return ""
	}
	return "; " + p.Name + " holds " + size(held(p))
}

// growth finds types of memory that are growing steadily and will soon exhaust the available memory.
func growth(v *view, n *Node) []Problem {
	var found []Problem
	last, _ := n.Latest()
	for _, part := range memoryParts {
		rate := n.harmfulGrowth(part)
		if rate == 0 {
			continue
		}
		text := fmt.Sprintf("%s memory on %s is growing by %s a second", part.name, v.short[n.Name], size(int64(rate)))
		if n.Inside != nil {
			text += part.owner(n.Inside)
		}
		found = append(found, Problem{
			Kind:  part.kind,
			about: part.name,
			Level: badIf(n.fullIn(rate) < imminent && last.Memory > n.Scan.Free),
			Text:  text,
			many:  "are running out of memory: " + part.name + " memory is growing quickly",
			Note:  "memory growth",
			Why:   "At this rate, the node will run out of memory in " + duration(n.fullIn(rate)) + ".",
			Fix:   part.fix,
			Run:   command("gonode top %s --sort memory", n.Name),
		})
	}
	return found
}

// MayGrow reports whether memory is growing steadily, but hasn't yet grown for long enough to be reported.
func (n *Node) MayGrow() bool {
	return slices.ContainsFunc(memoryParts, func(p memoryPart) bool {
		rate, took := n.growthOf(p.size, minGrowth)
		return rate > 0 && took < p.least
	})
}

// harmfulGrowth returns how fast p is growing in bytes per second, or 0 if the growth is harmless.
func (n *Node) harmfulGrowth(p memoryPart) float64 {
	if n.Scan == nil || n.Scan.Free <= 0 {
		return 0 // the available memory is unknown
	}
	rate, took := n.growthOf(p.size, minGrowth)
	if rate == 0 || took < p.least {
		return 0
	}
	if n.fullIn(rate) > soonFull {
		return 0
	}
	return rate
}

// fullIn returns how long the available memory will last at the given rate in bytes per second.
func (n *Node) fullIn(rate float64) time.Duration {
	return time.Duration(float64(n.Scan.Free) / rate * float64(time.Second))
}

// growthOf returns how much size grows per second, and the time span of the pulses that show this. Both are 0 unless size
// grows steadily by at least minRate. It splits the pulses into three periods and compares the minimum of each, so that
// uncollected garbage doesn't count as growth.
func (n *Node) growthOf(size func(Pulse) int64, minRate float64) (rate float64, took time.Duration) {
	pulses := n.answeredPulses()
	if len(pulses) < 3 {
		return 0, 0
	}
	var least [3]Pulse
	for i := range least {
		third := pulses[i*len(pulses)/3 : (i+1)*len(pulses)/3]
		least[i] = slices.MinFunc(third, func(a, b Pulse) int { return cmp.Compare(size(a), size(b)) })
	}
	between := func(a, b Pulse) float64 { return float64(size(b)-size(a)) / max(b.At.Sub(a.At), 1).Seconds() }
	if between(least[0], least[1]) < minRate || between(least[1], least[2]) < minRate {
		return 0, 0
	}

	// Growth that isn't much larger than the fluctuation may be chance.
	var largestDrop int64
	for i := 1; i < len(pulses); i++ {
		largestDrop = max(largestDrop, size(pulses[i-1])-size(pulses[i]))
	}
	if size(least[2])-size(least[0]) < 5*largestDrop {
		return 0, 0
	}
	return between(least[0], least[2]), pulses[len(pulses)-1].At.Sub(pulses[0].At)
}

// answeredPulses returns the pulses that the node has responded to. The caller must not modify them.
func (n *Node) answeredPulses() []Pulse {
	isSilent := func(p Pulse) bool { return p.Silent }
	if !slices.ContainsFunc(n.Pulses, isSilent) {
		return n.Pulses // a copy would cause most of the allocations of an idle gonode process
	}
	return slices.DeleteFunc(slices.Clone(n.Pulses), isSilent)
}
