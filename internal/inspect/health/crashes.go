package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// stableTime is how long a node must stay up before its crashes are forgotten. Kubernetes resets its backoff after the same time.
const stableTime = 10 * time.Minute

// CrashLoop describes a node that keeps crashing, possibly with a new name each time.
type CrashLoop struct {
	Node   string   // its name when the loop was found, which identifies the incident and the alert
	Latest string   // its name at the latest crash
	Names  []string // all its names that are still remembered
	Count  int
	Period time.Duration // from the first crash to the latest
}

// A crashSeries holds the crashes of a node, and of its replacements, since it last stayed up for stableTime.
type crashSeries struct {
	node     *member // the one that crashed last
	loopName string  // CrashLoop.Node; empty while the series isn't a loop

	count   int
	certain int // the crashes that can't have been the end of a job or a step of a deployment

	began    time.Time
	latest   []time.Time // the last ManyRestarts crashes, oldest first
	lastDown time.Time   // when the node was last missing because of a crash
}

// add records a crash of m.
func (s *crashSeries) add(m *member, now time.Time) {
	s.node = m
	s.lastDown = now
	s.latest = append(recent(s.latest, min(len(s.latest), ManyRestarts-1)), now)
	s.count++
	if !m.mayHaveEndedOnPurpose() {
		s.certain++
	}
	isRapid := s.count >= ManyRestarts && now.Sub(s.latest[0]) < restartsTime
	if isRapid || s.certain >= ManyRestarts {
		s.loopName = cmp.Or(s.loopName, m.node.Name)
	}
}

// mayHaveEndedOnPurpose reports whether a node that has just crashed may be a job that halted, or was killed by a deployment.
func (m *member) mayHaveEndedOnPurpose() bool {
	if m.visitor {
		return true
	}
	wasDropped := m.isNamed() && !m.wasListed
	return wasDropped && m.excused
}

// recordCrash adds a crash of m to its series.
func (r *Membership) recordCrash(m *member, now time.Time) {
	s := cmp.Or(r.crashes[m.node.Name], r.seriesOfPredecessor(m, now), &crashSeries{began: now})
	s.add(m, now)
	r.crashes[m.node.Name] = s
}

// seriesOfPredecessor returns the longest series of a crashed node that m may have been started to replace, or nil.
func (r *Membership) seriesOfPredecessor(m *member, now time.Time) (longest *crashSeries) {
	if m.mayHaveEndedOnPurpose() || now.Sub(m.joined) >= stableTime {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(r.crashes)) {
		s := r.crashes[name]
		if !m.mayBeRestartOf(s.node) {
			continue
		}
		if longest == nil || s.count > longest.count {
			longest = s
		}
	}
	return longest
}

// mayBeRestartOf reports whether m may have been started because the other node crashed.
func (m *member) mayBeRestartOf(other *member) bool {
	if !other.hasCrashed() || !m.joinedAfterLossOf(other) {
		return false
	}
	if other.replacedBy != "" {
		return other.replacedBy == m.node.Name
	}
	return !other.hasStandIn && other.application == m.application
}

// ageCrashes forgets the series whose node has stayed up, or hasn't been needed, for stableTime.
func (r *Membership) ageCrashes(now time.Time) {
	for _, s := range r.crashes {
		name := s.node.node.Name
		if s.node.hasCrashed() && r.isMissingOrBack(name) {
			s.lastDown = now
		}
		s.node = cmp.Or(r.present[name], s.node)
	}
	maps.DeleteFunc(r.crashes, func(name string, s *crashSeries) bool {
		isObsoleteName := name != s.node.node.Name && r.gone[name] == nil
		return isObsoleteName || now.Sub(s.lastDown) >= stableTime
	})
}

// isMissingOrBack reports whether a node that has crashed is still expected, or has returned.
func (r *Membership) isMissingOrBack(name string) bool {
	if m := r.gone[name]; m != nil {
		return !m.excused && !m.hasStandIn
	}
	return r.present[name] != nil
}

// Crashes returns the current crash loops.
func (r *Membership) Crashes(now time.Time) (loops []CrashLoop) {
	names := map[*crashSeries][]string{}
	for name, s := range r.crashes {
		if s.loopName != "" && now.Sub(s.lastDown) < stableTime {
			names[s] = append(names[s], name)
		}
	}
	for s := range names {
		period := s.latest[len(s.latest)-1].Sub(s.began)
		loops = append(loops, CrashLoop{Node: s.loopName, Latest: s.node.node.Name, Names: names[s], Count: s.count, Period: period})
	}
	slices.SortFunc(loops, func(a, b CrashLoop) int { return cmp.Compare(a.Node, b.Node) })
	return loops
}

// crashes reports the crash loops.
func crashes(v *view) (found []Problem) {
	for _, loop := range v.Crashes {
		found = append(found, Problem{
			Kind:  KindCrashes,
			Level: Bad,
			Nodes: []string{loop.Node},
			Text:  fmt.Sprintf("%s has gone down %d times in %s", loop.Latest, loop.Count, duration(max(loop.Period, restartsTime))),
			many:  "keep going down",
			Note:  fmt.Sprintf("down %d times", loop.Count),
			Why: "It keeps crashing or being killed and is then restarted, or its connection keeps failing. " +
				"This problem ends when the node or its replacement has stayed up for " + duration(stableTime) + ".",
			Fix: "Read the end of its log from before the last restart, and check its host for out-of-memory kills and failing probes.",
		})
	}
	return found
}

// loopOf returns the value of Problem.Loop for a node that is missing or silent.
func (v *view) loopOf(name string) string {
	for _, loop := range v.Crashes {
		if slices.Contains(loop.Names, name) {
			return loop.Node
		}
	}
	return ""
}
