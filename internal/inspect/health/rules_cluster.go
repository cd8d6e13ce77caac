package health

import (
	"maps"
	"slices"
	"strings"
)

// sentence returns an error as a sentence.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + "."
}

// gaps finds members that aren't connected to each other.
func gaps(v *view) []Problem {
	var found []Problem
	for _, pair := range v.Apart {
		names := v.shorts([]string{pair.Node, pair.Peer})
		found = append(found, Problem{
			Kind:  KindGap,
			Level: Bad,
			Nodes: []string{pair.Node, pair.Peer},
			Text:  names[0] + " and " + names[1] + " can't connect to each other",
			Note:  "partly connected",
			Why:   sentence(pair.Reason),
			Fix:   "Run this command to find the cause.",
			Run:   command("gonode doctor %s %s", pair.Node, pair.Peer),
		})
	}
	for _, gap := range v.Gaps {
		nodes, others := gap.Nodes, gap.Others
		if len(nodes) > len(others) {
			nodes, others = others, nodes
		}
		text := list(v.shorts(nodes)) + " and " + list(v.shorts(others)) + " aren't connected"
		if len(nodes)+len(others) > 2 {
			text = list(v.shorts(nodes)) + " isn't connected to " + list(v.shorts(others))
			if len(nodes) > 1 {
				text = strings.Replace(text, "isn't", "aren't", 1)
			}
		}
		a, b := nodes[0], others[0]
		found = append(found, Problem{
			Kind:  KindGap,
			Level: Bad,
			Nodes: slices.Concat(nodes, others),
			Text:  text,
			Note:  "partly connected",
			Why: "They were disconnected and haven't reconnected, or a firewall or different cookies prevent them from connecting. " +
				"Each of them sees only part of the cluster.",
			Fix: "Find the cause, and then reconnect them.",
			Run: slices.Concat(command("gonode doctor %s %s", a, b),
				command(`gonode call %s net_kernel connect_node "['%s']"`, a, b)),
		})
	}
	return found
}

// sources finds failing discovery sources, and a gonode run without any.
func sources(v *view) []Problem {
	var found []Problem
	for _, name := range slices.Sorted(maps.Keys(v.Sources)) {
		found = append(found, Problem{
			Kind:   KindDiscovery,
			source: name,
			Level:  Warn,
			Nodes:  []string{},
			Text:   "Discovery is failing for topology " + name,
			Why:    sentence(v.Sources[name]),
			Fix:    "Existing connections aren't affected, but new nodes won't be discovered. See this node's log.",
		})
	}
	if v.NoStrategy {
		found = append(found, Problem{
			Kind:  KindNoStrategy,
			Level: Warn,
			Nodes: []string{},
			Text:  "This node isn't discovering other nodes",
			Why:   "It has no strategy, so it only accepts connections from other nodes.",
			Fix:   "Start it with --strategy, or open the dashboard through a node whose name you know.",
			Run:   []string{"gonode open NODE"},
		})
	}
	return found
}
