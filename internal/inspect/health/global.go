package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

var globalRule = rule{
	area:  "global names",
	kinds: []string{KindGlobal},
	needs: []Query{QueryGlobal},
	find:  globalNames,
	on: func(n *Node) bool {
		_, isCompared := n.Outcomes[QueryGlobal]
		return isCompared
	},
}

// globalNames reports that connected nodes disagree about global names. One cause usually affects many names, so there is only
// one problem, which describes the worst conflict.
func globalNames(v *view) []Problem {
	conflicts := slices.DeleteFunc(slices.Clone(v.Conflicts), func(c Conflict) bool { return !v.arePresent(c) })
	if len(conflicts) == 0 {
		return nil
	}
	worst := slices.MinFunc(conflicts, compareConflicts)
	conflicts = slices.DeleteFunc(conflicts, func(c Conflict) bool { return c.isDuplicate() != worst.isDuplicate() })
	sameName := slices.DeleteFunc(slices.Clone(conflicts), func(c Conflict) bool { return c.Name != worst.Name })

	p := v.lackingName(sameName)
	if worst.isDuplicate() {
		p = v.duplicateName(sameName)
	}
	p.Kind = KindGlobal
	p.shared = true
	if len(conflicts) > len(sameName) {
		p.Why += " Other names are affected too."
	}
	switch stuck := worst.stuckNode(); {
	case len(worst.Busy) > 0: // the holder of a lock may only be waiting for that server
		v.blameServer(&p, worst.Busy[0])
	case stuck != "":
		v.blameLock(&p, stuck)
	}
	if worst.length() < DifferenceTime {
		p.Level = Warn
		p.Fix = "This was observed for only " + duration(worst.length()) + ", so check again if the nodes have just connected. " + p.Fix
	}
	return []Problem{p}
}

// arePresent reports whether the nodes on which a conflict depends are still members.
func (v *view) arePresent(c Conflict) bool {
	return !slices.ContainsFunc(slices.Concat(c.Nodes, c.Others, []string{c.Owner.Node, c.Rival.Node}), func(name string) bool {
		n := v.byName[name]
		isGone := n == nil || n.Missing != ""
		return name != "" && isGone && c.dependsOn(name)
	})
}

// duplicateName returns the problem of a name that has several processes. There is a conflict for each pair of them.
func (v *view) duplicateName(conflicts []Conflict) Problem {
	listedBy := map[Owner][]string{}
	for _, c := range conflicts {
		listedBy[c.Owner] = c.Nodes
		listedBy[c.Rival] = c.Others
	}
	owners := slices.SortedFunc(maps.Keys(listedBy), func(a, b Owner) int {
		return cmp.Or(cmp.Compare(len(listedBy[a]), len(listedBy[b])), slices.Compare(listedBy[a], listedBy[b]))
	})
	p := Problem{
		Level: Bad,
		Note:  "duplicate name",
		Why: "The nodes are connected, but global hasn't merged their names, so each side uses its own process. " +
			"That can happen after a node was paused or cut off.",
		restart: "Choose the process to keep, and restart the nodes that use another one. Those nodes lose what they have in memory, " +
			"so save what you need first. Then check whether any work was done twice.",
	}
	var hosts []string
	for _, owner := range owners {
		hosts = append(hosts, owner.Node)
		p.Nodes = append(p.Nodes, listedBy[owner]...)
		p.Sides = append(p.Sides, listedBy[owner])
	}
	p.Text = "The " + describeName(conflicts[0].Name) + " belongs to " + count(int64(len(owners))) + " processes, on " + list(v.shorts(hosts))
	p.Run = keepOneSide(p.Sides, func(_, others []string) []step { return restart(others) })
	return p
}

// lackingName returns the problem of a name that some nodes don't have. There is a conflict for each of them.
func (v *view) lackingName(conflicts []Conflict) Problem {
	var nodes []string
	for _, c := range conflicts {
		nodes = append(nodes, c.Others...)
	}
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes)))
	c := conflicts[0]
	return Problem{
		Level: Warn,
		Nodes: nodes,
		Text: list(v.shorts(nodes)) + " " + plural(int64(len(nodes)), "lacks", "lack") + " the " + describeName(c.Name) +
			" of a process on " + v.short[c.Owner.Node],
		Note: "lacks a name",
		Why: "The nodes are connected, but global hasn't merged their names. Calls to the name fail there, and a second process " +
			"could be started. That can happen after a node was paused or cut off.",
		restart: "Restart the nodes that lack the name. They lose what they have in memory, so save what you need first.",
		Run:     option("To restart them", restart(nodes)...),
	}
}

// stuckNode returns the node whose restart releases a lock that has outlasted the conflict, or "" if there is none.
func (c Conflict) stuckNode() string {
	holders := map[string]bool{}
	for node, lock := range c.Locks {
		if len(c.Locks) == 1 {
			return node // its holder has released the lock everywhere else
		}
		holders[lock.Holder] = true
	}
	if len(holders) != 1 {
		return ""
	}
	return slices.Collect(maps.Keys(holders))[0]
}

// blameServer replaces the remedy of p. Names are only merged once every node's server has responded.
func (v *view) blameServer(p *Problem, busy string) {
	short := v.shorts([]string{busy})[0]
	p.Why += " global_name_server on " + short + " is slow or stuck, which delays the merge."
	p.Fix = "Find out what keeps it busy."
	p.restart = "If it doesn't recover, restart " + short + ", which loses what it has in memory. Check whether any work was done twice."
	p.restarted = []string{busy}
	p.Run = slices.Concat(command("gonode top %s --sort messages", busy), option("To restart it", restart([]string{busy})...))
}

// blameLock replaces the remedy of p. While the lock is set, restarting any other node wouldn't help.
func (v *view) blameLock(p *Problem, stuck string) {
	short := v.shorts([]string{stuck})[0]
	p.Why += " A lock of global is stuck on " + short + ", which blocks the merge."
	p.restarted = []string{stuck}
	p.restart = "Restart " + short + ", which releases the lock. It loses what it has in memory, so save what you need first. " +
		"If a name still has two processes then, global kills one of them. Check whether any work was done twice."
	p.Run = option("To restart it", restart([]string{stuck})...)
}

// restart returns the steps that restart nodes. Disconnecting them would often do, but that would split their Mnesia database.
func restart(nodes []string) []step { return riskyOnEach("gonode call %s init restart", nodes) }

// describeName returns text such as "global name {session, _}".
func describeName(name GlobalName) string {
	return "global name " + strings.ReplaceAll(name.Shape, "Elixir.", "")
}
