package health

import (
	"maps"
	"slices"
)

var discoveryRule = rule{kinds: []string{KindDiscovery, KindNoStrategy}, find: sources}

// sources reports failing discovery sources. It also warns if no discovery strategy is configured.
func sources(v *view) (found []Problem) {
	for _, name := range slices.Sorted(maps.Keys(v.Sources)) {
		found = append(found, Problem{
			Kind:  KindDiscovery,
			about: name,
			Level: Warn,
			Nodes: []string{},
			Text:  "Discovery is failing for topology " + name,
			Why:   sentence(v.Sources[name]),
			Fix:   "Existing connections aren't affected, but new nodes won't be discovered. See this node's log.",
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
