package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// Copies describes the Mnesia tables that a node has loaded, except those whose content is local to each node.
type Copies struct {
	Origin  string           // see Database.Origin
	Running []string         // see Database.Running
	Rows    map[string]int64 // by table
	Steady  []string         // the tables on disc whose size stayed the same while the node watched them
}

// An UnequalTable is a Mnesia table whose copies keep having the same, unequal numbers of rows. The copies of a table that is
// being written always differ a little, but their numbers change.
type UnequalTable struct {
	Name string
	Rows map[string]int64 // by node
	span
}

// RowTracker finds the tables whose copies stay unequal. The zero value is ready to use.
type RowTracker struct {
	tables map[tableID]UnequalTable
}

type tableID struct{ origin, name string }

// Update records the copies that the named nodes have had at about the same time.
func (t *RowTracker) Update(now time.Time, copies map[string]*Copies) {
	rows := map[tableID]map[string]int64{}
	for node, c := range copies {
		for _, table := range c.Steady {
			id := tableID{c.Origin, table}
			if rows[id] == nil {
				rows[id] = map[string]int64{}
			}
			rows[id][node] = c.Rows[table]
		}
	}
	before := t.tables
	t.tables = map[tableID]UnequalTable{}
	for id, counts := range rows {
		numbers := slices.Collect(maps.Values(counts))
		if slices.Min(numbers) == slices.Max(numbers) {
			continue
		}
		var earlier span
		if before[id].isUnchanged(counts) {
			earlier = before[id].span
		}
		t.tables[id] = UnequalTable{Name: id.name, Rows: counts, span: earlier.extended(now)}
	}
}

// isUnchanged reports whether each node that was counted before, and again now, still has the same number of rows, and whether
// those numbers differ.
func (u UnequalTable) isUnchanged(counts map[string]int64) bool {
	numbers := map[int64]bool{}
	for node, before := range u.Rows {
		rows, isCounted := counts[node]
		if !isCounted {
			continue
		}
		if rows != before {
			return false
		}
		numbers[rows] = true
	}
	return len(numbers) > 1
}

// Oldest returns for how long the oldest difference has been seen, and whether there is any.
func (t *RowTracker) Oldest() (time.Duration, bool) { return oldest(t.tables) }

// Lasting returns the tables that have been unequal for at least d, sorted by name.
func (t *RowTracker) Lasting(d time.Duration) []UnequalTable {
	tables := lasting(t.tables, d)
	slices.SortFunc(tables, func(a, b UnequalTable) int { return strings.Compare(a.Name, b.Name) })
	return tables
}

// sidesIn groups the members of a database by their number of rows, the smallest side first. The result is nil unless all those
// nodes replicate with each other.
func (u UnequalTable) sidesIn(database []*Node) (sides [][]*Node) {
	holders := slices.DeleteFunc(slices.Clone(database), func(n *Node) bool {
		_, isCounted := u.Rows[n.Name]
		return !isCounted || n.Copies == nil
	})
	for _, n := range holders {
		if slices.ContainsFunc(holders, func(other *Node) bool { return !slices.Contains(n.Copies.Running, other.Name) }) {
			return nil // the next scan will show an ordinary split
		}
	}
	sides = Components(holders, func(a *Node) []*Node {
		return slices.DeleteFunc(slices.Clone(holders), func(b *Node) bool { return u.Rows[a.Name] != u.Rows[b.Name] })
	})
	sortSides(sides)
	return sides
}

// rowsOn returns the number of rows that a side has in a table, and whether it has a copy.
func rowsOn(side []*Node, table string) (rows int64, hasCopy bool) {
	for _, n := range side {
		if n.Copies == nil {
			continue
		}
		if rows, hasCopy = n.Copies.Rows[table]; hasCopy {
			break
		}
	}
	return rows, hasCopy
}

// describeRows returns text such as "orders has 7 rows on a, and 5 on b and c".
func (v *view) describeRows(table string, sides [][]*Node) string {
	var parts []string
	for _, side := range sides {
		rows, hasCopy := rowsOn(side, table)
		if !hasCopy {
			continue
		}
		amount := count(rows)
		if parts == nil {
			amount = several(rows, "row", "rows")
		}
		parts = append(parts, amount+" on "+list(v.shorts(namesOf(side))))
	}
	last := len(parts) - 1
	if last > 0 {
		parts[last] = "and " + parts[last]
	}
	return Module(table) + " has " + strings.Join(parts, ", ")
}

// compareRows returns sentences about the tables whose sizes differ most between the sides, each after a space. It returns "" if
// no table was counted on two sides.
func (v *view) compareRows(sides [][]*Node) (text string) {
	const most = 3
	differences := rowDifferences(sides)
	if len(differences) == 0 {
		return ""
	}
	tables := slices.DeleteFunc(slices.Sorted(maps.Keys(differences)), func(table string) bool { return differences[table] == 0 })
	if len(tables) == 0 {
		return " Their tables have the same numbers of rows, but the contents may differ."
	}
	slices.SortStableFunc(tables, func(a, b string) int { return cmp.Compare(differences[b], differences[a]) })
	for _, table := range tables[:min(len(tables), most)] {
		text += " The table " + v.describeRows(table, sides) + "."
	}
	if more := len(tables) - most; more > 0 {
		text += " The size of " + several(int64(more), "more table", "more tables") + " differs too."
	}
	return text
}

// rowDifferences returns the difference between the largest and the smallest copy of each table that two sides have.
func rowDifferences(sides [][]*Node) map[string]int64 {
	numbers := map[string][]int64{}
	for _, side := range sides {
		tables := map[string]int64{}
		for _, n := range slices.Backward(side) { // the first node counts, as in rowsOn
			if n.Copies != nil {
				maps.Copy(tables, n.Copies.Rows)
			}
		}
		for table, rows := range tables {
			numbers[table] = append(numbers[table], rows)
		}
	}
	differences := map[string]int64{}
	for table, all := range numbers {
		if len(all) > 1 {
			differences[table] = slices.Max(all) - slices.Min(all)
		}
	}
	return differences
}
