package health

import (
	"fmt"
	"time"
)

var limitsRule = rule{
	area:  "limits",
	kinds: []string{KindAtoms, KindProcesses, KindPorts},
	needs: []Query{QueryPulse},
	find:  perNode(limits),
}

// These thresholds aren't configurable, because reaching one of them indicates a problem on almost any cluster.
const (
	nearLimit = 0.8             // fraction of the atom, process or port limit
	nearFull  = 0.9             // fraction of the memory or open file limit
	soonFull  = time.Hour       // a node that will reach a limit within this time is rated Warn
	imminent  = 5 * time.Minute // a node that will reach a limit within this time is rated Bad
)

// A limit describes a fixed-size VM table, such as the atom table.
type limit struct {
	kind              string
	usage             func(Pulse) Usage
	why, fix, restart string
}

var fixedLimits = []limit{
	{
		kind:    KindAtoms,
		usage:   func(p Pulse) Usage { return p.Atoms },
		why:     "At the limit, the node crashes. Atoms are never freed.",
		fix:     "Look for code that creates atoms from input, such as binary_to_atom or String.to_atom.",
		restart: "Restart the node soon.",
	},
	{
		kind:  KindProcesses,
		usage: func(p Pulse) Usage { return p.Processes },
		why:   "At the limit, the node can't spawn processes.",
		fix:   "Look for processes that are started faster than they exit, or that never exit.",
	},
	{
		kind:  KindPorts,
		usage: func(p Pulse) Usage { return p.Ports },
		why:   "At the limit, the node can't open connections.",
		fix:   "Look for clients that stay connected, and for sockets that are never closed.",
	},
}

// forecast returns the problem level, or "" if there is no problem. It also returns the time until the limit is reached,
// or 0 if usage isn't growing. Usage rises quickly when a node starts or takes on work, so a trend only counts once a
// significant part of the limit is used.
func (l limit) forecast(n *Node) (level string, fullIn time.Duration) {
	last, _ := n.Latest()
	u := l.usage(last)
	used := func(p Pulse) int64 { return l.usage(p).Used }
	if rate, _ := n.growthOf(used, 1); rate > 0 {
		fullIn = time.Duration(float64(u.Limit-u.Used)/rate+1) * time.Second
	}
	isFullWithin := func(d time.Duration) bool { return 0 < fullIn && fullIn < d }
	switch {
	case u.near(nearLimit):
		return Bad, fullIn
	case u.near(0.4) && isFullWithin(imminent):
		return Bad, fullIn
	case u.near(0.2) && isFullWithin(soonFull):
		return Warn, fullIn
	}
	return "", 0
}

// RunsOut reports whether the node is running out of memory, files, processes or ports. If so, the caller should look up
// the largest consumers.
func (n *Node) RunsOut() bool {
	if n.Scan != nil && n.Scan.Files.near(nearFull) {
		return true
	}
	for _, part := range memoryParts {
		if n.harmfulGrowth(part) > 0 {
			return true
		}
	}
	for _, l := range fixedLimits {
		if l.kind == KindAtoms { // atoms have no owner to look up
			continue
		}
		if level, _ := l.forecast(n); level != "" {
			return true
		}
	}
	return false
}

// limits checks whether a node is close to its limit of atoms, processes or ports, or will reach it soon.
func limits(v *view, n *Node) (found []Problem) {
	last, _ := n.Latest()
	for _, l := range fixedLimits {
		level, fullIn := l.forecast(n)
		if level == "" {
			continue
		}
		p := v.nearLimit(n, l.usage(last), l.kind, Problem{Kind: l.kind, Level: level, Why: l.why, Fix: l.fix, restart: l.restart})
		if fullIn > 0 {
			p.Why += " At the current rate, the limit will be reached in " + duration(fullIn) + "."
		}
		found = append(found, p)
	}
	return found
}

// nearLimit fills in the text of p for a node that is running out of a resource. It names the largest consumer, if known.
func (v *view) nearLimit(n *Node, u Usage, what string, p Problem) Problem {
	p.Text = fmt.Sprintf("%s is using %s of its %s %s", v.short[n.Name], count(u.Used), count(u.Limit), what)
	p.many = "are running out of " + what
	p.Note = fmt.Sprintf("%d%% of its %s", 100*u.Used/u.Limit, what)
	in := n.Inside
	if in == nil || p.Kind == KindAtoms {
		return p
	}
	switch {
	case p.Kind == KindProcesses:
		p.Why += fmt.Sprintf(" At least %s of the processes are in %s.", count(in.CommonPlace.Count), Module(in.CommonPlace.Name))
	case 10*in.PortOwner.Count > u.Used:
		p.Why += fmt.Sprintf(" %s owns %s ports.", Module(in.PortOwner.Name), count(in.PortOwner.Count))
	}
	return p
}
