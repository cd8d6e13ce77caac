package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

var missingRule = rule{kinds: []string{KindMissing, KindCrashes}, find: join(missing, crashes)}

// Ending describes how a node terminated. It is empty if the node simply disappeared, for example because it was killed.
type Ending string

// The values of Ending.
const (
	Stopped Ending = "stopped" // a clean shutdown, as during a deployment
	GaveUp  Ending = "gave_up" // a permanent application has failed
)

// Gone describes a former member of the cluster.
type Gone struct {
	Node     string    `json:"node"`
	Time     time.Time `json:"time"` // when it was lost
	Ending   Ending    `json:"ending,omitempty"`
	Overdue  bool      `json:"overdue,omitempty"` // it should be back by now
	Unneeded bool      `json:"excused,omitempty"` // it isn't expected back, even if discovery still lists it
}

const (
	deployTime    = 10 * time.Minute // how long a deployment may run old and new nodes together, or leave a node down
	temporaryTime = 10 * time.Second // how long discovery may still list a temporary node that has left
	maxGone       = 100              // limits how many former members, crashes and changes are remembered
)

// Membership tracks how many nodes are expected to run each application, and remembers the lost nodes that haven't been
// replaced. A new node replaces a lost node of the same application, or else counts as an extra node. The zero value is
// ready to use.
//
// A node that runs no application of its own, such as a remote shell, is temporary, and its departure isn't reported. But
// if no node in the cluster runs an application, only the nodes that started after monitoring began are temporary.
type Membership struct {
	began   time.Time
	members map[string]*expectedMember
	gone    map[string]*expectedMember

	hasApplications bool // at least one member runs an application
}

type expectedMember struct {
	Gone                  // Time is zero while the node is present
	node        *Node     // the latest incarnation of the node
	application string    // empty if the node runs no application
	started     time.Time // when the node started
	extra       bool      // the node was added after monitoring began, and didn't replace a lost node
	temporary   bool      // the node is a shell or a script
	crashes     []time.Time
}

// Update records the nodes that are currently present, and returns the members that have left since the last call. It keeps
// the *Node pointers. If a later call passes a different pointer for the same name, that counts as a restart.
func (r *Membership) Update(now time.Time, nodes []*Node) (lost []string) {
	if r.members == nil {
		r.began, r.gone = now, map[string]*expectedMember{}
	}
	before := r.members
	r.members, r.hasApplications = make(map[string]*expectedMember, len(nodes)), false
	for _, n := range nodes {
		s := before[n.Name]
		if s != nil && s.node != n {
			s.markLeft(now)
		}
		if s = cmp.Or(s, r.gone[n.Name]); s == nil || s.Unneeded {
			s = &expectedMember{extra: now.After(r.began)}
		}
		if last, ok := n.Latest(); ok && s.started.IsZero() {
			s.started, s.extra = last.Started, s.extra && last.Started.After(r.began)
		}
		s.Gone, s.node, s.application = Gone{Node: n.Name}, n, cmp.Or(n.application(), s.application)
		r.hasApplications = r.hasApplications || s.application != "" && !n.Foreign
		r.members[n.Name] = s
		delete(r.gone, n.Name)
	}
	for _, s := range r.members {
		s.temporary = s.application == "" && (s.extra || r.hasApplications && s.node.outcome([]Query{QueryApplications}).State == Done)
		s.temporary = s.temporary || s.node.Opaque // nothing shows whether such a node has crashed, or what replaces it
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if s := before[name]; r.members[name] == nil {
			s.markLeft(now)
			r.gone[name] = s
			if !s.temporary {
				lost = append(lost, name)
			}
		}
	}
	gone := r.Gone(now)
	for i, g := range gone {
		s := r.gone[g.Node]
		if away := now.Sub(g.Time); i < len(gone)-maxGone || g.Unneeded && away > deployTime || s.temporary && away > temporaryTime {
			delete(r.gone, g.Node)
		} else if !g.Unneeded {
			r.replace(s)
		}
	}
	return lost
}

// markLeft records that the node has left. Temporary nodes, and extra nodes that shut down cleanly, aren't expected
// back.
func (s *expectedMember) markLeft(now time.Time) {
	s.Time, s.Ending = now, s.node.Ending
	s.Unneeded = s.temporary || s.extra && s.Ending == Stopped
	if s.Ending != Stopped && !s.temporary {
		s.crashes = append(recent(s.crashes, min(len(s.crashes), maxGone)), now)
	}
}

// replace looks for an extra node that runs the same application as the lost node and can take its place. After a clean
// shutdown, any such node qualifies. If the lost node was killed, the replacement may have started up to deployTime before
// the loss. If an application failed, the replacement must have started after the lost node last responded.
func (r *Membership) replace(lost *expectedMember) {
	last, _ := lost.node.Latest()
	for _, s := range r.members {
		isNewer := s.started.After(lost.Time.Add(-deployTime)) && (!lost.extra || s.started.After(lost.started.Add(deployTime)))
		fits := lost.Ending == Stopped || lost.Ending == "" && isNewer || s.started.After(last.At)
		if s.extra && fits && s.application == lost.application && !s.started.IsZero() {
			s.extra, s.crashes = lost.extra, lost.crashes
			lost.Unneeded, lost.crashes = true, nil
			return
		}
	}
}

// IsTemporary reports whether a member is a shell or a script that connected after monitoring began.
func (r *Membership) IsTemporary(name string) bool {
	s := r.members[name]
	return s != nil && s.temporary && s.extra && s.node.Scan != nil && r.hasApplications
}

// Dismiss forgets a node that has left. It reports whether the node was known.
func (r *Membership) Dismiss(name string) bool {
	_, known := r.gone[name]
	delete(r.gone, name)
	return known
}

// Gone returns the nodes that have left, oldest first.
func (r *Membership) Gone(now time.Time) (all []Gone) {
	for _, s := range r.gone {
		g := s.Gone
		g.Overdue = !g.Unneeded && (g.Ending != Stopped || now.Sub(g.Time) >= deployTime)
		all = append(all, g)
	}
	slices.SortFunc(all, func(a, b Gone) int { return cmp.Or(a.Time.Compare(b.Time), strings.Compare(a.Node, b.Node)) })
	return all
}

// Crashes counts how often each node has recently gone down without a clean shutdown. A node inherits the count of the
// node that it replaced.
func (r *Membership) Crashes(now time.Time) map[string]int {
	counts := map[string]int{}
	for _, members := range []map[string]*expectedMember{r.members, r.gone} {
		for name, s := range members {
			for _, at := range s.crashes {
				if now.Sub(at) < restartsTime {
					counts[name]++
				}
			}
		}
	}
	return counts
}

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
		if n.Missing != "" && !gone[n.Name].Unneeded {
			why[n.Name] = sentence(n.Missing)
		}
		for i := 0; n.Scan.Database != nil && i < len(n.Scan.Database.Known); i++ {
			if name := n.Scan.Database.Known[i]; v.byName[name] == nil {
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
			why[name] = "It crashed because one of its applications failed, usually after too many restarts of a supervised process."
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
