package health

import (
	"slices"
	"strings"
	"time"
)

var uncheckedRule = rule{kinds: []string{KindUnchecked}, find: perNode(unchecked)}

// Queries fail while a node goes down, so they open an incident only if the node is still there after one of these delays.
const (
	uncheckedDelay = 15 * time.Second
	shutdownDelay  = 2 * time.Minute // for a node that is known to be shutting down
)

// unchecked reports the checks that are incomplete on a node because a query has failed or returned a partial result.
func unchecked(v *view, n *Node) []Problem {
	var areas, reasons []string
	for _, r := range v.rules {
		if o := n.outcome(r.needs); o.State >= Partial && r.covers(n) {
			areas = append(areas, r.area)
			reasons = append(reasons, sentence(o.Reason))
		}
	}
	if areas == nil {
		return nil
	}
	slices.Sort(reasons)
	fix := "Problems in these areas go unnoticed. Check whether the node is overloaded, or its disk is unresponsive."
	if _, hasResponded := n.Latest(); !hasResponded {
		fix = "Problems on this node go unnoticed. Run gonode doctor with its name, on a host that can reach it."
	}
	delay := uncheckedDelay
	if n.Ending != "" {
		delay = shutdownDelay
	}
	return []Problem{{
		Kind:  KindUnchecked,
		Level: Warn,
		Text:  "gonode could not check " + list(areas) + " on " + v.short[n.Name],
		many:  "could not be checked completely",
		Note:  "not checked",
		Why:   strings.Join(slices.Compact(reasons), " "),
		Fix:   fix,
		delay: delay,
	}}
}
