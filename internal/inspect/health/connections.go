package health

import (
	"cmp"
	"fmt"
	"slices"
)

var connectionsRule = rule{
	area:  "connections",
	kinds: []string{KindLink, KindGap},
	needs: []Query{QueryProcesses},
	find:  join(perNode(links), gaps),
}

// gaps finds members that aren't connected to each other.
func gaps(v *view) (found []Problem) {
	for _, pair := range v.Apart {
		if !v.isLeaving(pair.Node) && !v.isLeaving(pair.Peer) {
			found = append(found, v.pairProblem(pair))
		}
	}
	for _, gap := range v.Gaps {
		found = append(found, v.gapProblem(gap))
	}
	return found
}

func (v *view) pairProblem(pair Pair) Problem {
	names := v.shorts([]string{pair.Node, pair.Peer})
	return Problem{
		Kind:  KindGap,
		Level: Bad,
		Nodes: []string{pair.Node, pair.Peer},
		Text:  names[0] + " and " + names[1] + " can't connect to each other",
		Note:  "partly connected",
		Why:   sentence(pair.Reason),
		Fix:   "Run this command to find the cause.",
		Run:   command("gonode doctor %s %s", pair.Node, pair.Peer),
	}
}

func (v *view) gapProblem(gap Gap) Problem {
	fewer, more := gap.Nodes, gap.Others
	if len(fewer) > len(more) {
		fewer, more = more, fewer
	}
	text := list(v.shorts(fewer)) + " " + plural(int64(len(fewer)), "isn't", "aren't") + " connected to " + list(v.shorts(more))
	if len(more) == 1 {
		text = list(v.shorts(fewer)) + " and " + list(v.shorts(more)) + " aren't connected"
	}
	a, b := fewer[0], more[0]
	return Problem{
		Kind:  KindGap,
		Level: Bad,
		Nodes: slices.Concat(fewer, more),
		Text:  text,
		Note:  "partly connected",
		Why: "They were disconnected and haven't reconnected, or a firewall or different cookies prevent them from connecting. " +
			"Each of them sees only part of the cluster.",
		Fix: "Find the cause, and then reconnect them. If both sides have registered a global name, that kills one of its two " +
			"processes, and a database that repairs splits by itself discards the changes of one side.",
		Run: slices.Concat(
			command("gonode doctor %s %s", a, b),
			option("To reconnect them", risky(`gonode call %s net_kernel connect_node "['%s']"`, a, b)),
		),
	}
}

// isLeaving reports whether a node is shutting down, or has just left.
func (v *view) isLeaving(name string) bool {
	if n := v.byName[name]; n != nil {
		return n.Ending != ""
	}
	return slices.ContainsFunc(v.Gone, func(g Gone) bool { return g.Node == name })
}

// links finds connections whose send buffers were full in two consecutive samples.
func links(v *view, n *Node) (found []Problem) {
	samples := recent(n.Samples, 2)
	if samples == nil {
		return nil
	}
	for _, link := range samples[1].Links {
		if !slices.ContainsFunc(samples[0].Links, func(l Link) bool { return l.Node == link.Node }) {
			continue
		}
		other := cmp.Or(v.short[link.Node], link.Node)
		found = append(found, Problem{
			Kind:  KindLink,
			about: link.Node,
			Level: Bad,
			Text:  fmt.Sprintf("%s can't send to %s fast enough: %s", v.short[n.Name], other, several(link.Waiting, "process is blocked", "processes are blocked")),
			many:  "can't send to " + other + " fast enough",
			Note:  "can't send",
			Why:   other + " or the network between them is slow or stuck. Processes that send to it are suspended.",
			Fix:   "Check " + other + " first, and then the network.",
			Run:   command("gonode top %s", link.Node),
		})
	}
	return found
}
