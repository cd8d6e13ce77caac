package health

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"
)

// Figures are the statistics of a node that the dashboard and the metrics show.
type Figures struct {
	CPU       *float64  `json:"cpu,omitempty"`     // as a percentage of the capacity of all schedulers
	Memory    int64     `json:"memory"`            // in bytes
	Waiting   int64     `json:"waiting"`           // processes waiting for a scheduler
	Mailbox   int64     `json:"mailbox"`           // length of the longest mailbox
	Blocked   *int64    `json:"blocked,omitempty"` // processes that waited for a reply throughout the latest Sample
	Errors    *float64  `json:"errors,omitempty"`  // errors logged per second; nil if they aren't counted
	Sampled   time.Time `json:"sampled,omitzero"`  // when Mailbox and Blocked were sampled
	Processes int64     `json:"processes"`
	Started   time.Time `json:"started"`
	Version   string    `json:"version,omitempty"` // the name and version of the main application
	IsGo      bool      `json:"go,omitempty"`      // the node is a Go node

	Parts map[string]int64 `json:"memory_parts,omitempty"` // an Erlang node's memory by type: processes, binaries and ets

	CPUTime time.Duration `json:"-"` // total since the node started; 0 if unknown
}

// Figures returns the latest statistics of a node, or nil if there are none.
func (n *Node) Figures() *Figures {
	last, ok := n.Latest()
	if !ok {
		return nil
	}
	f := &Figures{
		CPU:       cpuUsage(n.Pulses[0], last),
		Memory:    last.Memory,
		Waiting:   last.Waiting,
		Processes: last.Processes.Used,
		Started:   last.Started.Truncate(time.Second),
		Version:   n.product(),
		IsGo:      n.Foreign,
		CPUTime:   last.CPU,
	}
	if len(last.Services) > 0 {
		f.Mailbox = last.Services[0].Waiting
	}
	if s := recent(n.Samples, 1); s != nil && n.Outcomes[QueryProcesses].State != Failed {
		f.Blocked = new(s[0].blocked())
		f.Sampled = s[0].At
		for _, m := range s[0].Mailboxes {
			f.Mailbox = max(f.Mailbox, m.Messages)
		}
	}
	if e := recent(n.Errors, 1); e != nil && n.Outcomes[QueryErrors].State == Done {
		f.Errors = new(math.Round(10*e[0].rate()) / 10)
	}
	if last.Heaps > 0 {
		f.Parts = map[string]int64{"processes": last.Heaps, "binaries": last.Binaries, "ets": last.Tables}
	}
	return f
}

// cpuUsage returns the CPU time that a node has used between two pulses, as a percentage of all schedulers' capacity. It
// returns nil if the usage is unknown.
func cpuUsage(first, last Pulse) *float64 {
	if first.CPU == 0 || last.CPU < first.CPU || !last.At.After(first.At) {
		return nil
	}
	return new(100 * float64(last.CPU-first.CPU) / float64(last.At.Sub(first.At)) / float64(max(last.Schedulers, 1)))
}

// mainApplication picks a well-known application, such as rabbit, from names. If there is none, it returns the first name,
// or "" if names is empty.
func mainApplication(names []string) string {
	if len(names) == 0 {
		return ""
	}
	product := slices.IndexFunc(names, func(name string) bool { return slices.Contains(products, name) })
	return names[max(product, 0)]
}

// product returns the name and version of an Erlang node's main application.
func (n *Node) product() string {
	if n.Foreign || n.Scan == nil {
		return ""
	}
	name := mainApplication(applications([]*Node{n}))
	if name == "" {
		return ""
	}
	return strings.TrimSpace(name + " " + version(n, name))
}

// Change is an entry in the cluster's history: nodes have started or left, or a problem was resolved.
type Change struct {
	Time  time.Time `json:"time"`
	Nodes []string  `json:"nodes"`
	Gone  bool      `json:"gone,omitempty"`  // true if the nodes have left, false if they have started
	Ended string    `json:"ended,omitempty"` // if set, the entry records that a problem of this kind was resolved
	Text  string    `json:"text"`
}

const maxChanges = 20 // the maximum number of entries that Changes and Resolved return

// Resolved returns the journal entries that record a resolved problem, newest first.
func Resolved(journal []Change) (ended []Change) {
	for _, change := range slices.Backward(journal) {
		if change.Ended != "" && len(ended) < maxChanges {
			ended = append(ended, change)
		}
	}
	return ended
}

// Changes lists when the current nodes started and when former nodes left, newest first. gone holds the departures
// recorded by a Journal. Nodes that started within a few minutes of each other are combined into one change.
func Changes(c Cluster, gone []Change) []Change {
	v := newView(c)
	all := []Change{}
	for _, nodes := range v.startedTogether() {
		all = append(all, v.startOf(nodes))
	}
	for _, change := range gone {
		if change.Ended == "" {
			change.Text = cmp.Or(change.Text, list(v.shorts(change.Nodes))+" left the cluster")
			all = append(all, change)
		}
	}
	slices.SortStableFunc(all, func(a, b Change) int {
		return cmp.Or(b.Time.Compare(a.Time), slices.Compare(a.Nodes, b.Nodes))
	})
	return all[:min(len(all), maxChanges)]
}

// startedTogether groups the nodes that started within a few minutes of each other. Groups and nodes are sorted newest first.
func (v *view) startedTogether() (groups [][]*Node) {
	const together = 5 * time.Minute
	var nodes []*Node
	for i := range v.Nodes {
		n := &v.Nodes[i]
		if _, hasResponded := n.Latest(); hasResponded && !n.Temporary {
			nodes = append(nodes, n)
		}
	}
	slices.SortStableFunc(nodes, func(a, b *Node) int { return b.startSecond().Compare(a.startSecond()) })
	for i, n := range nodes {
		if i == 0 || nodes[i-1].startSecond().Sub(n.startSecond()) >= together {
			groups = append(groups, nil)
		}
		last := len(groups) - 1
		groups[last] = append(groups[last], n)
	}
	return groups
}

func (n *Node) startSecond() time.Time { return n.started().Truncate(time.Second) }

// startOf returns the change that records the start of nodes, which are sorted newest first.
func (v *view) startOf(nodes []*Node) Change {
	change := Change{Time: nodes[0].startSecond()}
	product := nodes[0].product()
	for _, n := range nodes {
		change.Nodes = append(change.Nodes, n.Name)
		if n.product() != product {
			product = ""
		}
	}
	slices.Sort(change.Nodes)
	change.Text = list(v.shorts(change.Nodes)) + " started"
	if product != "" {
		change.Text += " with " + product
	}
	return change
}
