package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

var clocksRule = rule{
	area:  "clocks",
	kinds: []string{KindClock},
	needs: []Query{QueryPulse},
	find:  join(clocks, perNode(erlangTimeSkew)),
	on:    anyNode,
}

const minSkew = time.Second // the smallest clock skew that is reported

// clocks finds nodes whose clocks differ from the median of all nodes.
func clocks(v *view) []Problem {
	type clock struct {
		node  *Node
		ahead time.Duration
	}
	var all []clock
	for _, n := range v.connected {
		if last, ok := n.Latest(); ok {
			all = append(all, clock{n, last.Clock})
		}
	}
	slices.SortFunc(all, func(a, b clock) int { return cmp.Compare(a.ahead, b.ahead) })
	if len(all) < 2 {
		return nil
	}
	first, last := all[0], all[len(all)-1]
	if len(all) == 2 && last.ahead-first.ahead >= minSkew { // with two nodes, we can't tell which clock is wrong
		text := fmt.Sprintf("The clocks of %s and %s differ by %s", v.short[first.node.Name], v.short[last.node.Name],
			duration(last.ahead-first.ahead))
		return []Problem{wrongClock(text, last.node.Name, first.node.Name)}
	}
	middle := all[len(all)/2].ahead
	var found []Problem
	for _, c := range all {
		skew := c.ahead - middle
		if skew.Abs() < minSkew {
			continue
		}
		way := "ahead"
		if skew < 0 {
			way = "behind"
		}
		text := fmt.Sprintf("The clock of %s is %s %s", v.short[c.node.Name], duration(skew.Abs()), way)
		found = append(found, wrongClock(text, c.node.Name))
	}
	return found
}

func wrongClock(text string, nodes ...string) Problem {
	return Problem{
		Kind:  KindClock,
		Level: Warn,
		Nodes: nodes,
		Text:  text,
		many:  "have incorrect clocks",
		Note:  "clock skew",
		Why:   "Timestamps in logs and data will be wrong, and tokens may be rejected.",
		Fix:   "Check the time synchronization service on its host, such as chrony or systemd-timesyncd.",
	}
}

// maxErlangTimeSkew is how far a node's Erlang system time may differ from its OS clock. Erlang corrects small
// differences itself, by running its clock up to one percent faster or slower.
const maxErlangTimeSkew = 10 * time.Second

// erlangTimeSkew finds a node whose Erlang system time differs from its OS clock.
// This matters because applications use Erlang system time.
func erlangTimeSkew(v *view, n *Node) []Problem {
	last, _ := n.Latest()
	if last.Own.Abs() < maxErlangTimeSkew {
		return nil
	}
	way := "ahead of"
	if last.Own < 0 {
		way = "behind"
	}
	return []Problem{{
		Kind:  KindClock,
		about: "Erlang system time",
		Level: Warn,
		Text: fmt.Sprintf("Erlang system time on %s is %s %s the OS clock", v.short[n.Name],
			duration(last.Own.Abs()), way),
		many: "have an Erlang system time that differs from the OS clock",
		Note: "clock skew",
		Why: "The OS clock was changed, or the machine was suspended. Erlang adjusts its time slowly, so timestamps " +
			"in messages, tokens and logs will be wrong for hours.",
		restart: "Restart the node. With erl +C multi_time_warp, Erlang adjusts its time immediately.",
	}}
}
