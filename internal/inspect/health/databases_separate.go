package health

import "slices"

// separateDatabases finds connected nodes that have each created their own Mnesia database for the same data, as happens if an
// application boots before it has found its cluster. That can also be intended, so it is only a warning.
func (v *view) separateDatabases(all [][]*Node) (found []Problem) {
	var representatives []*Node
	members := map[*Node][]*Node{} // of each representative's database
	for _, database := range all {
		database = slices.DeleteFunc(slices.Clone(database), func(n *Node) bool { return !n.hasSettledTables() })
		if len(database) > 0 {
			representatives = append(representatives, database[0])
			members[database[0]] = database
		}
	}
	rivals := func(a *Node) []*Node {
		return slices.DeleteFunc(slices.Clone(representatives), func(b *Node) bool {
			if a.runs("rabbit") && a.Scan.Database.Origin == b.Scan.Database.Origin {
				return true // one has joined or left the other since the earlier of their scans
			}
			return a == b || commonTable(members[a], members[b]) == ""
		})
	}
	for _, group := range Components(representatives, rivals) {
		var sides [][]*Node
		for _, n := range group {
			sides = append(sides, members[n])
		}
		if len(sides) > 1 { // Components lists a neighbor of the first node second
			found = append(found, v.separate(sides, commonTable(sides[0], sides[1])))
		}
	}
	return found
}

// hasSettledTables reports whether n has tables on disc, and has finished booting.
func (n *Node) hasSettledTables() bool {
	d := n.Scan.Database
	return len(d.DiscTables) > 0 && !d.Booting && len(n.Scan.Starting) == 0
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
	sortSides(sides)
	p := Problem{
		Kind:   KindSeparate,
		Level:  Warn,
		Note:   "separate database",
		about:  table,
		shared: true,
		delay:  settleTime,
		Why: "They have probably created their databases before they were connected, and Mnesia never merges two databases." +
			v.compareRows(sides),
		Fix: "Unless that is intended, stop all writes, back up each database, and choose the one to keep. Then stop the other nodes, " +
			"move their Mnesia directories away, and let them join that database as new nodes.",
		Run: backups(firstOfEach(sides)),
	}
	for _, side := range sides {
		p.Nodes = append(p.Nodes, namesOf(side)...)
		p.Sides = append(p.Sides, namesOf(side))
	}
	p.Text = list(v.shorts(namesOf(firstOfEach(sides)))) + " are in separate Mnesia databases that each have a table named " + table
	return p
}
