package form

import (
	"cmp"
	"time"
)

// failedPair is a pair of nodes whose probe hasn't succeeded, although other pairs from their groups may connect.
type failedPair struct {
	a, b        *node
	directions  [2]*direction // the one whose turn is next comes first
	awaitsProbe bool          // a port has responded for the first time, and no probe has returned since

	failure  failure // why they can't connect; zero until both directions have failed
	reported bool
}

// direction holds the attempts that one node of a failed pair makes to reach the other.
type direction struct {
	retry
	pair       *failedPair
	from, to   *node
	failure    failure // of the last attempt that has failed
	hasFailed  bool    // an attempt has failed, or from can't be asked to make one
	hasTried   bool    // from has responded with a failure, so it wasn't silent then
	isUnproven bool    // the last probe may have reached another node with that name; see Answer.unproven
}

// failure is why an attempt to reach a node has failed.
type failure struct {
	to     *node
	reason string
	cause  cause
}

// cause tells some reasons for a failure apart. If the two directions of a pair disagree, the higher one is reported.
type cause int

const (
	causeOther     cause = iota
	causeDuplicate       // the name leads to another node
	causeExhausted       // the node that has made the attempt is out of files or ports, so it can't accept a connection either
)

// detail ranks failures by how much they say.
func (f failure) detail() int {
	switch f.reason {
	case "":
		return 0
	case Unreachable:
		return 1
	}
	return 2 + int(f.cause)
}

// failedPairOf returns the failedPair for two nodes, creating it if necessary.
func (rules *Rules) failedPairOf(a, b *node, now time.Time) *failedPair {
	p := pairOf(a, b)
	f := rules.failed[p]
	if f == nil {
		f = &failedPair{a: rules.ids[p[0]], b: rules.ids[p[1]]}
		f.directions = [2]*direction{{pair: f, from: a, to: b}, {pair: f, from: b, to: a}}
		f.restart(now)
		rules.failed[p] = f
		addPair(failedSet, a, b)
	}
	return f
}

func (rules *Rules) forgetFailure(a, b *node) {
	removePair(failedSet, a, b)
	delete(rules.failed, pairOf(a, b))
}

// restart schedules the next attempts of both nodes, as if the pair had only just failed.
func (f *failedPair) restart(at time.Time) {
	f.awaitsProbe = false
	for _, d := range f.directions {
		d.retry = retry{since: at, next: at}
	}
}

// passTurn leaves the next attempt to the direction opposite to d, so that the two together keep to one schedule.
func (f *failedPair) passTurn(d *direction) {
	other := f.startingAt(d.to)
	other.next = d.next
	f.directions = [2]*direction{other, d}
}

// fail records a failed attempt. The pair is reported once both directions have failed, and again if more becomes known.
func (d *direction) fail(why failure) {
	d.hasFailed = true
	d.failure = why
	f := d.pair
	other := f.startingAt(d.to)
	if !other.hasFailed {
		return
	}
	if other.failure.detail() > why.detail() {
		why = other.failure
	}
	if why.detail() > f.failure.detail() {
		f.failure = why
		f.reported = false
	}
}

// giveUp records that d.from can't be asked to make an attempt.
func (d *direction) giveUp() {
	d.hasFailed = true
	if d.responded {
		d.pair.awaitsProbe = false
	}
}

// startingAt returns the direction in which n makes the attempts.
func (f *failedPair) startingAt(n *node) *direction {
	if f.directions[0].from == n {
		return f.directions[0]
	}
	return f.directions[1]
}

// verdict returns what the pair means for the join of its groups. Strict groups have to wait until it can connect. Non-strict ones
// are joined without it, unless global might connect one of its nodes to a duplicate of the other, which breaks both clusters.
func (f *failedPair) verdict(isStrict bool, orders *Orders) verdict {
	switch {
	case isStrict, f.directions[0].isUnproven, f.directions[1].isUnproven:
		return blocked
	case f.isUndecided(orders):
		return pending
	}
	return ready
}

// hasResponded reports whether the port of either node has responded to the other.
func (f *failedPair) hasResponded() bool {
	return f.directions[0].responded || f.directions[1].responded
}

// isConfirmed reports whether both directions have failed.
func (f *failedPair) isConfirmed() bool { return f.failure.reason != "" }

// bothHaveTried reports whether the pair has failed while both nodes were responding.
func (f *failedPair) bothHaveTried() bool {
	return f.directions[0].hasTried && f.directions[1].hasTried
}

// isUndecided reports whether the pair may be about to succeed, because its probe is still to follow a port's response, or its first
// attempts are in progress. Those have a deadline, because a node that hangs doesn't answer the request.
func (f *failedPair) isUndecided(orders *Orders) bool {
	if f.awaitsProbe {
		return true
	}
	return !f.isConfirmed() && !orders.due(f.directions[0].since.Add(probeTime))
}

// byName returns the two nodes, sorted by name.
func (f *failedPair) byName() (*node, *node) {
	if f.b.Name < f.a.Name {
		return f.b, f.a
	}
	return f.a, f.b
}

// topology returns the topology under which the pair is reported.
func (f *failedPair) topology() string {
	a, b := f.byName()
	return cmp.Or(a.Topology, b.Topology)
}
