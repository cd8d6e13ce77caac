package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// A relation says whether two members of a database have the same data.
type relation int

const (
	unknown     relation = iota // one of their scans may be out of date
	replicating                 // they write to each other
	diverged                    // they have separate copies of the data
)

func (v *view) relationOf(a, b *Node) relation {
	if slices.Contains(a.Scan.Database.Apart, b.Name) || slices.Contains(b.Scan.Database.Apart, a.Name) {
		return diverged
	}
	switch aLacksB, bLacksA := a.runsWithout(b), b.runsWithout(a); {
	case aLacksB && bLacksA && v.wereApartAtOnce(a, b):
		return diverged
	case aLacksB || bLacksA:
		return unknown
	}
	return replicating
}

// wereApartAtOnce reports whether two nodes that run without each other have done so at the same time. Otherwise, their scans may
// show two steps of a rolling restart. A gap is evidence too, because doctor scans the two sides of one independently.
func (v *view) wereApartAtOnce(a, b *Node) bool {
	separates := func(g Gap) bool {
		return slices.Contains(g.Nodes, a.Name) && slices.Contains(g.Others, b.Name) ||
			slices.Contains(g.Nodes, b.Name) && slices.Contains(g.Others, a.Name)
	}
	return !a.needsScanAbout(b) && !b.needsScanAbout(a) || slices.ContainsFunc(v.Gaps, separates)
}

// needsScanAbout reports whether the latest scan of n began before both nodes had been seen to run without each other.
func (n *Node) needsScanAbout(other *Node) bool {
	mine, theirs := n.Scan.Database, other.Scan.Database
	return slices.ContainsFunc([]time.Time{mine.first, theirs.first, mine.lost[other.Name], theirs.lost[n.Name]}, mine.asked.Before)
}

// MustConfirmSplit reports whether n seems to have diverged from other, and another scan of n must confirm that.
func (n *Node) MustConfirmSplit(other *Node) bool {
	if n.Ending != "" || n.databaseMembers() == nil || other.databaseMembers() == nil {
		return false
	}
	isSameDatabase := n.knows(other) || n.Scan.Database.Origin == other.Scan.Database.Origin
	return isSameDatabase && n.needsScanAbout(other) && n.runsWithout(other) && other.runsWithout(n)
}

// StoreScan replaces n.Scan with a scan that began at the given time, and remembers since when n has run without other members.
func (n *Node) StoreScan(scan *Scan, began time.Time) {
	if d := scan.Database; d != nil {
		d.first, d.asked, d.lost = scan.At, began, map[string]time.Time{}
		if n.databaseMembers() != nil {
			before := n.Scan.Database
			d.first = before.first
			maps.Copy(d.lost, before.lost)
			for _, name := range before.Running {
				d.lost[name] = scan.At
			}
			maps.DeleteFunc(d.lost, func(name string, _ time.Time) bool { return slices.Contains(d.Running, name) })
		}
	}
	n.Scan = scan
}

// runsWithout reports whether n doesn't replicate with other, which is a member of the same database.
func (n *Node) runsWithout(other *Node) bool {
	isOutdated := n.scannedBefore(other.started()) // an older scan says nothing about a restarted node
	return !isOutdated && !slices.Contains(n.Scan.Database.Running, other.Name)
}

// sidesOf groups the nodes of a partitioned database into sides whose data has diverged, the smallest side first. Mnesia doesn't
// merge the data, even after the nodes reconnect. The result is nil if there is no split.
func (v *view) sidesOf(database []*Node) [][]*Node {
	relations := map[*Node][]relation{} // to each node of database
	isSplit := false
	for _, a := range database {
		for _, b := range database {
			relations[a] = append(relations[a], v.relationOf(a, b))
		}
		isSplit = isSplit || slices.Contains(relations[a], diverged)
	}
	if !isSplit {
		return nil
	}
	sides := Components(database, func(a *Node) (fellows []*Node) {
		for i, b := range database {
			if relations[a][i] == replicating && !contradict(relations[a], relations[b]) {
				fellows = append(fellows, b)
			}
		}
		return fellows
	})
	sortSides(sides)
	return sides
}

// sortSides puts the smallest side first, and sorts the nodes of each side by name.
func sortSides(sides [][]*Node) {
	for _, side := range sides {
		slices.SortFunc(side, func(a, b *Node) int { return strings.Compare(a.Name, b.Name) })
	}
	slices.SortFunc(sides, func(a, b []*Node) int { return cmp.Or(len(a)-len(b), strings.Compare(a[0].Name, b[0].Name)) })
}

// contradict reports whether one of two nodes replicates with a third one, from which the other has diverged. That happens if
// a RabbitMQ node restarts during a split. Its data may then come from either side, so it is a side of its own.
func contradict(a, b []relation) bool {
	for i := range a {
		if a[i] != b[i] && a[i] != unknown && b[i] != unknown {
			return true
		}
	}
	return false
}

// split returns the problem for a partitioned database.
func (v *view) split(sides [][]*Node) Problem {
	p := v.repairOf(sides)
	var parts []string
	for i, side := range p.Sides {
		part := list(v.shorts(side))
		if i == len(sides)-1 && len(side) > 1 {
			part = "the " + count(int64(len(side))) + " other nodes"
		}
		parts = append(parts, part)
	}
	name := productOf(sides[0][0])
	p.Level = Bad
	p.Note = "split"
	p.Text = name + " is split: " + strings.Join(parts, " and ") + " have separate copies of the data"
	p.Why = "The nodes were disconnected for a while. Each side kept running, and " + name +
		" doesn't merge the changes that they have made since." + v.compareRows(sides)
	return p
}

// hiddenSplit finds a table whose copies differ, although its nodes replicate with each other. Dirty operations can cause that
// too, so it is only a warning.
func (v *view) hiddenSplit(database []*Node) []Problem {
	for _, table := range v.Unequal {
		sides := table.sidesIn(database)
		if len(sides) < 2 {
			continue
		}
		p := v.repairOf(sides)
		p.Level = Warn
		p.Note = "copies differ"
		p.Text = productOf(sides[0][0]) + " has different copies of a table: " + v.describeRows(table.Name, sides)
		p.Why = "The nodes replicate new changes, but not older ones. A split was probably hidden by a restart, or by " +
			"mnesia:change_config/2. Dirty operations that race with each other have the same effect."
		return []Problem{p}
	}
	return nil
}
