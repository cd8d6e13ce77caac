package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

var missingRule = rule{kinds: []string{KindMissing, KindCrashes}, find: join(missing, crashes)}

// crashes finds nodes in a restart loop.
func crashes(v *view) (found []Problem) {
	for _, name := range slices.Sorted(maps.Keys(v.Crashes)) {
		if times := v.Crashes[name]; times >= ManyRestarts {
			found = append(found, Problem{
				Kind:  KindCrashes,
				Level: Bad,
				Nodes: []string{name},
				Text:  fmt.Sprintf("%s has gone down %d times in %s", name, times, duration(restartsTime)),
				many:  "keep going down",
				Note:  fmt.Sprintf("down %d times", times),
				Why:   "It keeps crashing or being killed and is then restarted, or its connection keeps failing.",
				Fix:   "Read the end of its log from before the last restart, and check its host for out-of-memory kills and failing probes.",
			})
		}
	}
	return found
}

// missing finds nodes that aren't connected although they are configured, belong to a database, or used to be members.
func missing(v *view) (found []Problem) {
	why, gone := map[string]string{}, map[string]Gone{}
	for _, g := range v.Gone {
		gone[g.Node] = g
	}
	for _, n := range v.Nodes {
		if n.Refuses {
			delete(gone, n.Name) // it is back, so it no longer matters how it left
		}
		if n.Missing != "" && !gone[n.Name].Unneeded {
			why[n.Name] = sentence(n.Missing)
		}
		for i := 0; n.Scan.Database != nil && i < len(n.Scan.Database.Known); i++ {
			if name := n.Scan.Database.Known[i]; v.byName[name] == nil && !slices.Contains(n.Sees, name) {
				why[name] = "It shares a database with " + v.short[n.Name] + ", but isn't connected."
			}
		}
	}
	for _, n := range v.connected {
		delete(why, v.formerName(n)) // n was renamed, so its former name isn't a missing node
	}
	for name, g := range gone {
		switch {
		case g.Ending == Stopped && !g.Overdue:
			delete(why, name)
		case g.Unneeded:
		case g.Ending == Stopped:
			why[name] = "It was shut down cleanly, but hasn't started again, and no other node has taken its place."
		case g.Ending == GaveUp:
			why[name] = "It crashed because one of its applications failed, usually after too many restarts of a supervised process " +
				"or an error at startup."
		default:
			why[name] = strings.TrimSpace("It crashed or was killed, or the network has failed. " + why[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(why)) {
		p := Problem{
			Kind:  KindMissing,
			Level: badIf(gone[name].Ending != Stopped),
			Nodes: []string{name},
			Text:  name + " is missing", // use the full name, which tells users which host to check
			many:  "are missing",
			Note:  "missing",
			Why:   why[name],
			Fix:   "Check whether it is running. If it is, find out why it can't be reached. If not, read the end of its log.",
			Run:   command("gonode doctor %s", name),
			Gone:  gone[name].Overdue,
		}
		if p.Level == Warn {
			p.Fix = "Start it again, or dismiss this warning if the node is no longer needed."
		}
		found = append(found, p)
	}
	return found
}
