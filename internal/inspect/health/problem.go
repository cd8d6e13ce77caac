package health

import (
	"cmp"
	"slices"
	"time"
)

// The levels of problems.
const (
	Bad  = "bad"
	Warn = "warn" // may be harmless
)

func badIf(isBad bool) string {
	if isBad {
		return Bad
	}
	return Warn
}

// The values of Problem.Kind. Alerts and hooks depend on them.
const (
	KindSplit       = "split"       // the data of Mnesia or RabbitMQ has diverged
	KindStranger    = "stranger"    // a node is missing from a database cluster that expects it
	KindSeparate    = "separate"    // connected nodes have separate Mnesia databases with a table of the same name
	KindMajority    = "majority"    // RabbitMQ or a Ra cluster has lost its majority
	KindMasters     = "masters"     // a node still has Mnesia master nodes set
	KindGlobal      = "global"      // connected nodes disagree about a name that is registered with global
	KindSilent      = "silent"      // a node isn't responding
	KindAlarm       = "alarm"       // RabbitMQ blocks publishers
	KindReport      = "report"      // an alarm that Erlang or an application has set
	KindMissing     = "missing"     // an expected node isn't connected
	KindMemory      = "memory"      // a container is near its memory limit
	KindAtoms       = "atoms"       // the atom table is almost full
	KindProcesses   = "processes"   // the process table is almost full
	KindPorts       = "ports"       // the port table is almost full
	KindFiles       = "files"       // a node is near its open file limit
	KindStopped     = "stopped"     // an application isn't running
	KindWaiting     = "waiting"     // many processes are stuck in one place
	KindErrors      = "errors"      // errors are logged at a high rate
	KindCrashes     = "crashes"     // a node keeps going down
	KindUnchecked   = "unchecked"   // a query has failed
	KindMailbox     = "mailbox"     // a mailbox is long
	KindQueue       = "queue"       // a RabbitMQ queue is long
	KindService     = "service"     // calls are queuing at a service of a Go node
	KindLink        = "link"        // the send buffer of a connection is full
	KindGap         = "gap"         // nodes aren't connected to each other
	KindOverload    = "overload"    // the schedulers are overloaded
	KindDisk        = "disk"        // a disk is slow
	KindTables      = "tables"      // ETS tables are growing
	KindGrowth      = "growth"      // binary or process memory is growing
	KindRestarts    = "restarts"    // a process keeps crashing
	KindVersions    = "versions"    // nodes run different versions
	KindClock       = "clock"       // a clock is wrong
	KindCertificate = "certificate" // a certificate expires soon
	KindDiscovery   = "discovery"   // a discovery source is failing
	KindNoStrategy  = "no_strategy" // gonode run has no discovery strategy

	KindMinMembers = "min_members" // fewer members are connected than this setting requires

	// These kinds are named after the setting that differs between nodes.
	KindTicks       = "net_ticktime"
	KindOverlapping = "prevent_overlapping_partitions"
)

// A rule finds problems of certain kinds. It skips a node if any of the queries that it needs has failed there.
type rule struct {
	area  string // the rule's name in the "Checked: ..." sentence; empty to leave it out
	kinds []string
	needs []Query
	find  func(*view) []Problem
	on    func(*Node) bool // selects the nodes that the rule applies to; nil means all Erlang nodes
}

// rules returns all rules, in the order in which their problems are listed. Each rule is in a file named after it.
func rules() []rule {
	return []rule{
		silentRule, missingRule, limitsRule, filesRule, memoryRule, growthRule, databasesRule, majorityRule, globalRule,
		alarmsRule, applicationsRule, mailboxesRule, waitingRule, restartsRule, errorsRule, queuesRule, servicesRule,
		connectionsRule, loadRule, versionsRule, settingsRule, clocksRule, certificatesRule, discoveryRule, uncheckedRule,
	}
}

func anyNode(*Node) bool { return true }

// Kinds returns all values of Problem.Kind.
func Kinds() (all []string) {
	for _, r := range rules() {
		all = append(all, r.kinds...)
	}
	return all
}

// LocalKinds returns the kinds of problems that a Go node can find without inspecting other nodes.
func LocalKinds() []string {
	return []string{KindMissing, KindMinMembers, KindService, KindOverload, KindDiscovery, KindNoStrategy}
}

// Problem is a human-readable description of something that is wrong.
type Problem struct {
	Kind  string   `json:"kind"`
	Level string   `json:"level"`
	Nodes []string `json:"nodes"` // the affected nodes, worst first

	Service string `json:"service,omitempty"` // the affected service of a Go node

	Text  string   `json:"text"` // what is wrong, in one sentence without a full stop
	Note  string   `json:"note"` // a summary of two or three words, shown next to the node's name
	Why   string   `json:"why"`
	Stack []string `json:"stack,omitempty"` // the stack of the process that causes the problem
	Fix   string   `json:"fix"`
	Run   []string `json:"run,omitempty"` // shell commands for users to copy; those that can lose data are comments

	Sides [][]string `json:"sides,omitempty"` // the nodes on each side of a split, the smallest side first
	Each  []Problem  `json:"each,omitempty"`  // the individual problems, if this one combines those of several nodes
	Gone  bool       `json:"gone,omitempty"`  // the node is a former member; users can dismiss the problem

	// Loop is the CrashLoop.Node of the loop that this problem is a part of, if any. Such a problem opens no incident of its own.
	Loop string `json:"-"`

	delay time.Duration // how long the problem must last before it opens an incident

	// A remedy that starts or restarts a node or its database goes into restart instead of Fix. Find leaves it and Run out
	// if another problem protects the node; see completeRemedy.
	restart   string
	restarted []string // the nodes that restart is about, besides Nodes
	protects  []string // the nodes whose restart can discard data until this problem is repaired

	many string // replaces Text in a merged problem, after the node names: "are overloaded"

	// about tells problems of one kind apart: it names the alarm, process or queue, for example. It must not change while the
	// problem lasts. If shared is set, the problem belongs to a group of nodes, and stays the same whichever of them it affects.
	about  string
	shared bool
}

// Find returns the problems of a cluster, with level Bad before level Warn. If several nodes each have the same problem, it
// is listed once per node; Merge combines those entries.
func Find(c Cluster) []Problem {
	all := newView(c)
	found := []Problem{}
	for _, r := range all.rules {
		found = append(found, r.find(all.answering(r.needs))...)
	}
	for i := range found {
		p := &found[i]
		p.completeRemedy(found)
		p.makePrintable()
		if all.isOnShell(*p) { // it doesn't affect the application
			p.Level = Warn
		}
	}
	slices.SortStableFunc(found, func(a, b Problem) int { return cmp.Compare(a.Level, b.Level) }) // Bad sorts before Warn
	return found
}

func (p *Problem) makePrintable() {
	p.Text = Printable(p.Text)
	p.Why = Printable(p.Why)
	p.Fix = Printable(p.Fix)
	p.Note = Printable(p.Note)
}

// Merge combines the problems that three or more nodes have in common, for the dashboard.
func Merge(c Cluster, found []Problem) []Problem {
	type likeness struct{ level, many string }
	alike := map[likeness][]Problem{}
	for _, p := range found {
		if p.many != "" {
			key := likeness{p.Level, p.many}
			alike[key] = append(alike[key], p)
		}
	}
	v := newView(c)
	merged := []Problem{}
	isMerged := map[likeness]bool{}
	for _, p := range found {
		key := likeness{p.Level, p.many}
		if isMerged[key] {
			continue
		}
		if nodes := firstNodes(alike[key]); len(nodes) >= 3 {
			isMerged[key] = true
			p.Nodes = nodes
			p.Service = ""
			p.Each = alike[key]
			p.Text = Printable(list(v.shorts(nodes)) + " " + p.many)
		}
		merged = append(merged, p)
	}
	return merged
}

// firstNodes returns the first node of each problem, without consecutive repeats.
func firstNodes(problems []Problem) (nodes []string) {
	for _, p := range problems {
		nodes = append(nodes, p.Nodes[0])
	}
	return slices.Compact(nodes)
}

// perNode returns a function that runs the given checks on each connected node, and sets Problem.Nodes in the results.
func perNode(finds ...func(*view, *Node) []Problem) func(*view) []Problem {
	return func(v *view) (found []Problem) {
		for _, n := range v.connected {
			for _, find := range finds {
				for _, p := range find(v, n) {
					p.Nodes = []string{n.Name}
					found = append(found, p)
				}
			}
		}
		return found
	}
}

func join(first, second func(*view) []Problem) func(*view) []Problem {
	return func(v *view) []Problem { return append(first(v), second(v)...) }
}

// view is a cluster as the rules see it.
type view struct {
	Cluster
	connected []*Node           // the nodes that aren't missing; their Scan is never nil
	short     map[string]string // display names
	byName    map[string]*Node
	stuck     []stuckService
	rules     []rule // stored here because a rule that called rules() would cause an initialization cycle
}

func newView(c Cluster) *view {
	c.Nodes = slices.Clone(c.Nodes)
	v := &view{Cluster: c, rules: rules(), byName: make(map[string]*Node, len(c.Nodes))}
	names := make([]string, len(c.Nodes))
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Scan == nil {
			n.Scan = &Scan{}
		}
		if n.Missing == "" {
			v.connected = append(v.connected, n)
		}
		names[i] = n.Name
		v.byName[n.Name] = n
	}
	if c.Self != "" && v.byName[c.Self] == nil {
		names = append(names, c.Self)
	}
	v.short = Names(names)
	v.stuck = v.stuckServices()
	return v
}

// answering returns a copy of v without the connected nodes on which any of the queries has failed.
func (v *view) answering(queries []Query) *view {
	narrowed := *v
	narrowed.connected = slices.DeleteFunc(slices.Clone(v.connected), func(n *Node) bool { return n.outcome(queries).State == Failed })
	return &narrowed
}

// isOnShell reports whether a problem belongs to a remote shell or a script.
func (v *view) isOnShell(p Problem) bool {
	if len(p.Nodes) == 0 || p.Kind == KindCrashes { // a node in a crash loop may look like a shell each time that it boots
		return false
	}
	n := v.byName[p.Nodes[0]]
	return n != nil && n.Temporary
}

// shorts returns the display names of nodes.
func (v *view) shorts(names []string) []string {
	short := make([]string, len(names))
	for i, name := range names {
		short[i] = cmp.Or(v.short[name], name)
	}
	return short
}
