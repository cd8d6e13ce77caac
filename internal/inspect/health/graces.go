package health

import (
	"slices"
	"time"
)

// Several rules give a node time after its start, so that a deployment pages nobody. What they overlook in that time must
// still not be described as checked.

// longestGrace is the age after which no rule makes allowances for a node.
const longestGrace = time.Hour

// excused returns the problems that Find leaves out only because nodes have started recently.
func excused(c Cluster) []Problem {
	isYoung := func(n Node) bool { return len(n.Pulses) > 0 && n.Age() < longestGrace }
	if !slices.ContainsFunc(c.Nodes, isYoung) {
		return nil
	}
	reported := map[string]bool{}
	for _, p := range Find(c) {
		reported[p.ids()[0]] = true
	}
	return slices.DeleteFunc(Find(c.aged(longestGrace)), func(p Problem) bool { return reported[p.ids()[0]] })
}

// aged returns a copy of c in which every node has started earlier by d.
func (c Cluster) aged(d time.Duration) Cluster {
	c.Nodes = slices.Clone(c.Nodes)
	for i := range c.Nodes {
		pulses := slices.Clone(c.Nodes[i].Pulses)
		for j := range pulses {
			pulses[j].Started = pulses[j].Started.Add(-d)
		}
		c.Nodes[i].Pulses = pulses
	}
	return c
}
