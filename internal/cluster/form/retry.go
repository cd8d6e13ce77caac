package form

import (
	"slices"
	"time"
)

// retry holds the retry schedule for two nodes or two groups that can't connect.
type retry struct {
	since     time.Time // when they first failed to connect
	next      time.Time // when to try again
	met       bool      // the groups were connected before, so retries are more frequent at first
	responded bool      // a port has responded, so further attempts are probes instead of port checks
}

// wait returns the delay between attempts. Port checks are cheap, so their delay is short. A failed probe may leave an error in a
// node's log, so the delay between probes grows, but only up to maxWait. It never depends on why they fail: Erlang doesn't report
// the cause, and even a refusal can end without any event, for example when a cookie is changed.
func (rules *Rules) wait(schedule retry, now time.Time) time.Duration {
	age := now.Sub(schedule.since)
	wait := firstWait
	if schedule.responded {
		wait = min(max(age, firstWait), maxWait)
	} else if schedule.met && age < fastRetryFor {
		wait = fastRetryWait
	}
	return max(wait, time.Duration(rules.splits+len(rules.failed))*waitPerPair)
}

// A retrier handles the results of the attempts that follow its retry schedule. It is a *direction or a *groupPair.
type retrier interface {
	portChecked(rules *Rules, q *PortCheck, a Answer, err error, now time.Time)
	probed(rules *Rules, q *Probe, a Answer, err error, now time.Time)
}

// try sends a probe for one pair, or a port check in its place until one has succeeded. It schedules the next attempt in case
// this one fails.
func (rules *Rules) try(schedule *retry, q *Probe, from, to *node, orders *Orders) {
	schedule.next = orders.now.Add(rules.wait(*schedule, orders.now))
	orders.wakeAt(schedule.next)
	if !schedule.responded {
		rules.ask(orders, &PortCheck{From: from.Name, To: to.Name, relay: q.relay, retrier: q.retrier})
		return
	}
	q.Patient = true
	rules.probe(orders, q, from, to)
}

// retry makes the attempts of a failed pair that are due. Each node checks the other's port until that responds, and then
// probes it instead.
func (rules *Rules) retry(f *failedPair, via helpers, orders *Orders) {
	for _, d := range f.directions {
		if d.from.isSilent {
			continue
		}
		q := &Probe{retrier: d, relay: rules.relayTo(d.from, via.forUnlisted), isPaced: f.isConfirmed() && !f.awaitsProbe}
		if !d.from.isMember() && q.relay == "" {
			d.giveUp()
			continue
		}
		if !orders.due(d.next) || d.responded && !rules.mayProbe(f, q, orders) {
			continue
		}
		q.relays = rules.relaysFor(via.forTargets, d.to)
		rules.try(&d.retry, q, d.from, d.to, orders)
		if f.isConfirmed() && !f.hasResponded() {
			f.passTurn(d)
		}
	}
}

// mayProbe reports whether there is room for a probe of a failed pair. Its nodes take turns. If they are only overloaded, probes
// in both directions at once would keep them that way.
func (rules *Rules) mayProbe(f *failedPair, q *Probe, orders *Orders) bool {
	if f.a.busy.Has(f.b.id) {
		return false
	}
	return q.isPaced || rules.window.admits(orders, 1)
}

// portChecked implements retrier.
func (d *direction) portChecked(_ *Rules, q *PortCheck, a Answer, err error, now time.Time) {
	switch {
	case !tellsAboutPair(q.relay, err):
	case len(a.Reached) == 0:
		d.recordFailure(a, err)
	case !d.responded: // the network may have recovered, so the pair is probed immediately
		d.pair.awaitsProbe = true
		d.responded = true
		d.next = now
	}
}

// probed implements retrier.
func (d *direction) probed(rules *Rules, q *Probe, a Answer, err error, now time.Time) {
	d.pair.awaitsProbe = false
	d.next = now.Add(rules.wait(d.retry, now)) // even after a slow attempt, the other direction gets its turn
	if !tellsAboutPair(q.relay, err) {
		return
	}
	d.isUnproven = slices.Contains(a.unproven, d.to.Name)
	switch {
	case len(a.Reached) > 0:
		rules.handleProbeResult(q, rules.nodes[d.to.Name], a, now)
	case rules.window.mayExplain(q, now): // the pair is probed again before it counts as blocked
	default:
		d.recordFailure(a, err)
	}
}

// recordFailure records an attempt that has failed. Once the other direction has succeeded, that has no effect, because the
// failedPair is no longer in use.
func (d *direction) recordFailure(a Answer, err error) {
	d.hasTried = d.hasTried || err == nil
	d.fail(failure{to: d.to, reason: failureReason(d.from, d.to, a.Reason), cause: a.cause})
}

// tellsAboutPair reports whether a request that has returned err, which may be nil, counts as an attempt. If a member can't run a
// request, that says nothing about its pairs. But nothing else would ever tell that a node behind a relay can't.
func tellsAboutPair(relay string, err error) bool { return err == nil || relay != "" }
