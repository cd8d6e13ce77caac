package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// separateDatabases finds connected nodes that have each created their own Mnesia database for the same data, as happens if an
// application boots before it has found its cluster. That can also be intended, so it is only a warning.
func (v *view) separateDatabases(nodes []*Node) (found []Problem) {
	byOrigin := map[string][]*Node{}
	for _, n := range nodes {
		if d := n.Scan.Database; len(d.DiscTables) > 0 && !d.Booting && len(n.Scan.Starting) == 0 {
			byOrigin[d.Origin] = append(byOrigin[d.Origin], n)
		}
	}
	var representatives []*Node
	for _, origin := range slices.Sorted(maps.Keys(byOrigin)) {
		representatives = append(representatives, byOrigin[origin][0])
	}
	databaseOf := func(n *Node) []*Node { return byOrigin[n.Scan.Database.Origin] }
	rivals := func(a *Node) []*Node {
		return slices.DeleteFunc(slices.Clone(representatives), func(b *Node) bool {
			return a == b || commonTable(databaseOf(a), databaseOf(b)) == ""
		})
	}
	for _, group := range components(representatives, rivals) {
		var sides [][]*Node
		for _, n := range group {
			sides = append(sides, databaseOf(n))
		}
		if len(sides) > 1 { // components lists a neighbor of the first node second
			found = append(found, v.separate(sides, commonTable(sides[0], sides[1])))
		}
	}
	return found
}

// commonTable returns a disc table that two connected nodes from different databases both have, or "" if there is none.
func commonTable(database, other []*Node) string {
	for _, a := range database {
		for _, b := range other {
			if !slices.Contains(a.Sees, b.Name) && !slices.Contains(b.Sees, a.Name) {
				continue
			}
			for _, table := range a.Scan.Database.DiscTables {
				if slices.Contains(b.Scan.Database.DiscTables, table) {
					return table
				}
			}
		}
	}
	return ""
}

// separate returns the problem for databases that have a table of the same name.
func (v *view) separate(sides [][]*Node, table string) Problem {
	slices.SortStableFunc(sides, func(a, b []*Node) int { return cmp.Or(len(a)-len(b), strings.Compare(a[0].Name, b[0].Name)) })
	p := Problem{
		Kind:   KindSeparate,
		Level:  Warn,
		Note:   "separate database",
		Why:    "They have probably created their databases before they were connected, and Mnesia never merges two databases.",
		about:  table,
		shared: true,
		delay:  settleTime,
		Fix: "Unless that is intended, choose the database to keep, and save what you need from the other nodes. Then stop those, " +
			"delete their Mnesia directories, and start them again. To prevent a second database, call await_cluster during the boot.",
	}
	var examples []string
	for _, side := range sides {
		p.Nodes = append(p.Nodes, namesOf(side)...)
		p.Sides = append(p.Sides, namesOf(side))
		examples = append(examples, side[0].Name)
	}
	p.Text = list(v.shorts(examples)) + " are in separate Mnesia databases that each have a table named " + table
	return p
}
