package health

import (
	"cmp"
	"fmt"
	"slices"
)

var loadRule = rule{
	area:  "load",
	kinds: []string{KindOverload},
	needs: []Query{QueryPulse},
	find:  perNode(overload),
	on:    anyNode,
}

// Thresholds for the number of waiting processes per scheduler. A run queue that is shorter than badlyOverloaded delays each
// process by only a few milliseconds, so it is only a warning.
const (
	overloaded      = 2
	badlyOverloaded = 50
)

// overload finds a node whose run queues were long in three consecutive pulses.
func overload(v *view, n *Node) []Problem {
	last := recent(n.Pulses, Confirmations)
	if last == nil {
		return nil
	}
	threshold := int64(overloaded)
	if n.Foreign {
		threshold = badlyOverloaded // a Go node's count is inflated by the goroutines that serve our query
	}
	for _, p := range last {
		isBusy := p.Schedulers > 0 && p.Waiting >= threshold*max(p.Schedulers, 2)
		if !isBusy {
			return nil
		}
	}
	least := slices.MinFunc(last, func(a, b Pulse) int { return cmp.Compare(a.Waiting, b.Waiting) })
	why, fix := n.shortOfCPU(last)
	return []Problem{{
		Kind:  KindOverload,
		Level: badIf(least.Waiting >= badlyOverloaded*least.Schedulers),
		Text: fmt.Sprintf("%s is overloaded: %s are waiting for %s", v.short[n.Name],
			several(least.Waiting, "process", "processes"), several(least.Schedulers, "scheduler", "schedulers")),
		many: "are overloaded",
		Note: "overloaded",
		Why:  why,
		Fix:  fix,
		Run:  command("gonode top %s", n.Name),
	}}
}

// shortOfCPU explains why processes are waiting for CPU time, and suggests a remedy.
func (n *Node) shortOfCPU(pulses []Pulse) (why, fix string) {
	first, last := pulses[0], pulses[len(pulses)-1]
	used := float64(last.CPU-first.CPU) / float64(max(last.At.Sub(first.At), 1))
	available := float64(last.Schedulers)
	isLimited := n.Scan.CPUs > 0 && n.Scan.CPUs < available
	if isLimited {
		available = n.Scan.CPUs
	}
	switch {
	case 2*(last.DirtyTasks-last.Schedulers) > last.Waiting:
		return "Most of them are waiting for a dirty CPU scheduler, and those are all busy with NIFs or large garbage collections.",
			"Find out which NIFs run for so long, such as password hashing, and limit how many run at the same time."
	case first.CPU > 0 && used < available/2:
		return fmt.Sprintf("It gets only %.0f%% of the CPU time that it could use. Other programs on its host use the rest.",
			100*used/available), "Check the other programs on its host, or the other virtual machines."
	case isLimited:
		return fmt.Sprintf("Its container is limited to %.2g CPUs, which isn't enough for its load.", available),
			"Raise the CPU limit, or see which processes are the busiest."
	}
	return "It has more work than its CPUs can handle, so all its responses are delayed.",
		"See which processes are the busiest."
}
