package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// Ending describes how a node terminated. It is empty if the node simply disappeared, for example because it was killed.
type Ending string

// The values of Ending.
const (
	Stopped Ending = "stopped" // a clean shutdown, as during a deployment
	GaveUp  Ending = "gave_up" // a permanent application or a Go program has failed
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
// if no node in the cluster runs an application, only the nodes that started after monitoring began are temporary. A node
// that discovery has listed by name is never temporary.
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
	mayBoot     bool      // the node seems temporary, but may be a member that hasn't started its application yet
	hasReplaced bool      // the node has taken the place of a lost node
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
		if s = cmp.Or(s, r.gone[n.Name]); s == nil {
			s = &expectedMember{extra: now.After(r.began)}
		} else if s.Unneeded {
			s = &expectedMember{extra: true, crashes: s.crashes}
		}
		started := n.started()
		if started.IsZero() && n.Foreign && !n.Opaque { // a Go node without package observe
			started = n.Since
		}
		if s.started.IsZero() && !started.IsZero() {
			s.started, s.extra = started, s.extra && started.After(r.began)
		}
		s.Gone, s.node, s.application = Gone{Node: n.Name}, n, cmp.Or(n.application(), s.application)
		r.hasApplications = r.hasApplications || s.application != "" && !n.Foreign
		r.members[n.Name] = s
		delete(r.gone, n.Name)
	}
	r.markTemporary()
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
		if away := now.Sub(g.Time); i < len(gone)-maxGone || g.Unneeded && away > deployTime || s.temporary && s.crashes == nil && away > temporaryTime {
			delete(r.gone, g.Node)
		} else if !g.Unneeded {
			r.replace(s, away)
		}
	}
	return lost
}

// markTemporary decides which members are shells or scripts. A node that crashes before it has started its application looks
// like one, except that it has the role of a member, or has loaded an application.
func (r *Membership) markTemporary() {
	roles := map[string]bool{}
	for name, s := range r.members {
		isIdle := s.extra || r.hasApplications && s.node.outcome([]Query{QueryApplications}).State == Done
		s.temporary = s.application == "" && !s.node.Named && isIdle
		s.temporary = s.temporary || s.node.Opaque // nothing shows whether such a node has crashed, or what replaces it
		if !s.temporary {
			roles[Role(name)] = true
		}
	}
	for name, s := range r.members {
		s.mayBoot = s.temporary && !s.node.Opaque && (roles[Role(name)] || s.node.hasLoadedApplication())
	}
}

// hasLoadedApplication reports whether the node has an application of its own that isn't running yet.
func (n *Node) hasLoadedApplication() bool {
	return n.Scan != nil && slices.ContainsFunc(slices.Concat(n.Scan.Starting, n.Scan.Stopped), func(name string) bool {
		return !slices.Contains(standardApplications, name)
	})
}

// markLeft records that the node has left. Temporary nodes, and extra nodes that shut down cleanly, aren't expected
// back.
func (s *expectedMember) markLeft(now time.Time) {
	s.Time, s.Ending = now, s.node.Ending
	s.Unneeded = s.temporary || s.extra && s.Ending == Stopped
	if s.Ending != Stopped && (!s.temporary || s.mayBoot) {
		s.crashes = append(recent(s.crashes, min(len(s.crashes), maxGone)), now)
	}
}

// replace looks for an extra node that runs the same application as the lost node and can take its place. After a clean
// shutdown, any such node qualifies. If the lost node was killed, the replacement may have started up to deployTime before
// the loss. If an application failed, the replacement must have started after the lost node last responded.
//
// If a node was shut down and doesn't come back soon, weaker evidence is enough: its successor may have started just before
// monitoring began, as the monitoring node itself does in a rolling update, or may be the same Go program in another role.
func (r *Membership) replace(lost *expectedMember, away time.Duration) {
	last, _ := lost.node.Latest()
	for _, s := range r.members {
		isSame, isSameProgram := s.application == lost.application, false
		if s.node.Program != "" && lost.node.Program != "" {
			isSameProgram = s.node.Program == lost.node.Program
			isSame = isSame && isSameProgram
		}
		isRecent := s.started.After(lost.Time.Add(-deployTime))
		isNewer := isRecent && (!lost.extra || s.started.After(lost.started.Add(deployTime)))
		fits := lost.Ending == Stopped || lost.Ending == "" && isNewer || s.started.After(last.At)
		maySucceed := lost.Ending == Stopped && away > deployTime/2 && !s.hasReplaced && isRecent && s.started.After(lost.started)
		if s.extra && fits && isSame && !s.started.IsZero() || maySucceed && (isSame || isSameProgram) {
			s.extra, s.crashes, s.hasReplaced = lost.extra, lost.crashes, true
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
