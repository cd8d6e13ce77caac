package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Query names a request for node data that the health rules need. Each query succeeds or fails independently.
type Query string

// The values of Query. The queries that are implemented in scan.erl must have the same names in that file.
const (
	QueryPulse        Query = "pulse"
	QueryMemory       Query = "memory"
	QueryProcesses    Query = "processes"
	QueryErrors       Query = "errors"
	QueryRestarts     Query = "restarts" // only runs after a supervisor has restarted a child
	QueryApplications Query = "applications"
	QuerySupervisors  Query = "supervisors"
	QueryContainer    Query = "container"
	QueryFiles        Query = "files"
	QuerySettings     Query = "settings"
	QueryDatabase     Query = "database"
	QueryAlarms       Query = "alarms"
	QueryCertificates Query = "certificates"
	QueryQueues       Query = "queues"
	QueryGlobal       Query = "global" // only runs on nodes that are connected to another Erlang node
)

// ScanQueries returns the queries whose results are in a Scan.
func ScanQueries() []Query {
	return []Query{QueryApplications, QuerySupervisors, QueryContainer, QueryFiles, QuerySettings, QueryDatabase, QueryAlarms, QueryCertificates, QueryQueues}
}

// State is the status of a query. Greater values are worse.
type State int

// The values of State. A query in any state except Done is shown to the user as "not checked". Partial and Failed queries
// are also reported as problems.
const (
	Done    State = iota
	Skipped       // the node can't provide the data at present, or the user has turned the query off
	Pending       // the query hasn't run yet
	Partial
	Failed
)

// Outcome is the State of a query, with the reason.
type Outcome struct {
	State  State  `json:"state,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// Record sets the outcome of queries. It replaces n.Outcomes with a new map, so that copies of n are unaffected.
func (n *Node) Record(o Outcome, queries ...Query) {
	all := map[Query]Outcome{}
	maps.Copy(all, n.Outcomes)
	for _, q := range queries {
		all[q] = o
	}
	n.Outcomes = all
}

// Forget removes the outcome of a query that no longer applies to the node. Copies of n are unaffected.
func (n *Node) Forget(q Query) {
	n.Outcomes = maps.Clone(n.Outcomes)
	delete(n.Outcomes, q)
}

// outcome returns the worst outcome of the queries. If the node's pulse query has failed, all other queries count as
// failed too, because their results are out of date.
func (n *Node) outcome(queries []Query) (worst Outcome) {
	for _, q := range queries {
		if o := n.outcomeOf(q); o.State > worst.State {
			worst = o
		}
	}
	return worst
}

func (n *Node) outcomeOf(q Query) Outcome {
	if pulse := n.Outcomes[QueryPulse]; pulse.State == Failed {
		return pulse
	}
	o, hasRun := n.Outcomes[q]
	if !hasRun && q != QueryRestarts {
		return Outcome{State: Pending}
	}
	return o
}

// covers reports whether the rule is expected to check n.
func (r *rule) covers(n *Node) bool {
	if r.area == "" || !n.isReachable() {
		return false
	}
	if r.on == nil {
		return !n.Foreign
	}
	return r.on(n)
}

// isReachable reports whether the node is queried and responds, even if only with an error.
func (n *Node) isReachable() bool {
	if n.Hidden || n.IsSilent() {
		return false
	}
	_, responded := n.Latest()
	return responded || n.Outcomes[QueryPulse].State == Failed
}

// Extent describes how much of a cluster was checked.
type Extent struct {
	Areas      []string // what was checked on all nodes
	Checked    string   // a sentence that lists them
	NotChecked string   // what wasn't checked, or can't be judged yet; empty if nothing was left out
}

// ExtentOf returns how much of c was checked.
func ExtentOf(c Cluster) Extent {
	if c.NoInspect {
		return Extent{
			Checked:    "This node only checks itself, its discovery and its own connections.",
			NotChecked: "Not checked: other nodes aren't inspected, because no_inspect is set.",
		}
	}
	v := newView(c)
	early := excused(c)
	var done, gaps []string
	for _, r := range v.rules {
		covered := v.coverage(&r)
		isEarly := slices.ContainsFunc(early, func(p Problem) bool { return slices.Contains(r.kinds, p.Kind) })
		switch {
		case covered.isPending:
			return Extent{Checked: "The nodes are responding, and are still being checked."}
		case covered.lacking != nil:
			gaps = append(gaps, r.area+" on "+list(covered.lacking)+" ("+covered.reason+")")
		case covered.nodes > 0 && !isEarly:
			done = append(done, r.area)
		}
	}
	var sentences []string
	if gaps != nil {
		sentences = append(sentences, "Not checked: "+strings.Join(gaps, "; ")+".")
	}
	if len(early) > 0 {
		var texts []string
		for _, p := range Merge(c, early) {
			texts = append(texts, p.Text)
		}
		sentences = append(sentences, "Too early to judge, because nodes have started recently: "+strings.Join(texts, "; ")+".")
	}
	return Extent{Areas: done, Checked: Printable(v.summary(done)), NotChecked: Printable(strings.Join(sentences, " "))}
}

// coverage describes how completely a rule has checked the nodes that it applies to.
type coverage struct {
	nodes     int
	lacking   []string // the display names of the nodes on which a query isn't Done
	reason    string   // the first reason for that
	isPending bool     // one of those queries hasn't run yet
}

func (v *view) coverage(r *rule) (c coverage) {
	for _, n := range v.connected {
		if !r.covers(n) {
			continue
		}
		c.nodes++
		o := n.outcome(r.needs)
		if o.State != Done {
			c.lacking = append(c.lacking, v.short[n.Name])
			c.reason = cmp.Or(c.reason, o.Reason)
		}
		if o.State == Pending {
			c.isPending = true
		}
	}
	return c
}

// summary describes which nodes are responding, and what was checked on them.
func (v *view) summary(areas []string) string {
	var erlang, goNodes, hidden, foreign int64
	isComplete := len(v.Gaps) == 0 && !HasSeparateClusters(v.Nodes)
	for _, n := range v.connected {
		switch _, responded := n.Latest(); {
		case n.Hidden:
			hidden++
		case n.Foreign && responded:
			goNodes++
		case n.Foreign && n.Name != v.Self:
			foreign++
		case responded && !n.IsSilent() && n.Outcomes[QueryPulse].State == Done:
			erlang++
			isComplete = isComplete && n.Age() >= settleTime
		}
	}
	var text []string
	add := func(applies bool, sentence string) {
		if applies {
			text = append(text, sentence)
		}
	}
	add(erlang+goNodes+foreign == 0, "No node has responded yet.")
	add(erlang == 1, "The node is responding.")
	all := "All " + count(erlang)
	if erlang == 2 {
		all = "Both"
	}
	add(erlang > 1 && isComplete, all+" nodes are responding and connected to each other.")
	add(erlang > 1 && !isComplete, all+" nodes are responding.")
	add(goNodes > 0 && erlang > 0, several(goNodes, "Go node is", "Go nodes are")+" also responding.")
	add(goNodes > 0 && erlang == 0, several(goNodes, "Go node is", "Go nodes are")+" responding.")
	add(areas != nil, "Checked: "+enumerate(areas)+".")
	add(foreign > 0, several(foreign, "node isn't an Erlang node, and wasn't", "nodes aren't Erlang nodes, and weren't")+" checked.")
	add(hidden > 0, several(hidden, "hidden node wasn't checked.", "hidden nodes weren't checked."))
	var restarting []string
	for _, g := range v.Gone {
		if g.Ending == Stopped && !g.Overdue && !g.Unneeded {
			restarting = append(restarting, g.Node)
		}
	}
	add(restarting != nil, list(restarting)+" shut down and may be restarting.")
	add(areas != nil, "gonode finds processes that are stuck or crashing, but can't see whether requests succeed.")
	return strings.Join(text, " ")
}
