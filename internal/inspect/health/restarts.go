package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

var restartsRule = rule{
	area:  "restarts",
	kinds: []string{KindRestarts},
	needs: []Query{QuerySupervisors, QueryRestarts},
	find:  perNode(restarts),
}

const (
	// ManyRestarts is the number of restarts at which a process is reported. That many restarts within five minutes are rated
	// Warn, and within one minute Bad.
	ManyRestarts = 3

	restartsTime = 5 * time.Minute
	gaveUp       = "shutdown" // the exit reason of a supervisor whose children crash too often
)

// Restarts counts how often a supervised process has restarted in a period.
type Restarts struct {
	Name  string    `json:"name"`
	Count int64     `json:"count"`
	Crash           // the most recent crash
	Begin time.Time `json:"begin"` // by our clock
	End   time.Time `json:"end"`
}

// AddRestarts records the restarts that were counted between begin and end, and drops old ones. It allocates a new slice,
// because copies of n share the old one.
func (n *Node) AddRestarts(counted []Restarts, begin, end time.Time) {
	n.Restarts = slices.DeleteFunc(slices.Clone(n.Restarts), func(r Restarts) bool {
		return end.Sub(r.Begin) > restartsTime
	})
	for _, r := range counted {
		r.Begin, r.End = begin, end
		n.Restarts = append(n.Restarts, r)
	}
}

// restartsWithin returns the processes that have restarted at least ManyRestarts times within d, the most frequent
// first.
func (n *Node) restartsWithin(d time.Duration) []Restarts {
	last, _ := n.Latest()
	var sums []Restarts
	for _, r := range n.Restarts {
		if last.At.Sub(r.End) > d {
			continue
		}
		i := slices.IndexFunc(sums, func(sum Restarts) bool { return sum.Name == r.Name })
		if i < 0 {
			sums = append(sums, r)
			continue
		}
		sums[i].Count += r.Count
		sums[i].End = r.End
		if r.Reason != "" {
			sums[i].Crash = r.Crash
		}
	}
	slices.SortFunc(sums, func(a, b Restarts) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Name, b.Name))
	})
	return slices.DeleteFunc(sums, func(r Restarts) bool { return r.Count < ManyRestarts })
}

// restarts finds processes that keep crashing. It lists supervisors that give up only if it finds no crashing worker.
func restarts(v *view, n *Node) []Problem {
	all := n.restartsWithin(restartsTime)
	lately := n.restartsWithin(time.Minute)
	if slices.ContainsFunc(all, func(r Restarts) bool { return r.Reason != gaveUp }) {
		all = slices.DeleteFunc(all, func(r Restarts) bool { return r.Reason == gaveUp })
	}
	var found []Problem
	for _, r := range all {
		p := Problem{
			Kind:  KindRestarts,
			about: r.Name,
			Level: Warn,
			Text: fmt.Sprintf("%s on %s has restarted %s times in %s", Module(r.Name), v.short[n.Name], count(r.Count),
				duration(max(r.End.Sub(r.Begin), time.Second))),
			many:  "keep restarting " + Module(r.Name),
			Note:  count(r.Count) + " restarts",
			Why:   r.why(),
			Stack: frames(r.Stack),
			Fix:   "See the node's log for the full exit reason. If the process crashes more often, its application may stop.",
		}
		if slices.ContainsFunc(lately, func(l Restarts) bool { return l.Name == r.Name }) {
			p.Level = Bad
		}
		if strings.Contains(r.Reason, "timeout") {
			p = v.blame(p, v.causeOf(n))
		}
		found = append(found, p)
	}
	return found
}

func (r Restarts) why() string {
	switch r.Reason {
	case "":
		return "It crashes immediately after starting."
	case "failed_to_start":
		return "It fails to start, and its supervisor keeps retrying."
	case gaveUp:
		return "This supervisor keeps shutting down because one of its descendants or siblings crashes too often."
	}
	return "The last exit reason was " + strings.ReplaceAll(r.Reason, "Elixir.", "") + "."
}
