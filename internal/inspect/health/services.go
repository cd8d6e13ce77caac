package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"gonode/internal/format/contract"
)

var servicesRule = rule{
	area:  "services",
	kinds: []string{KindService},
	needs: []Query{QueryPulse},
	find:  services,
	on:    func(n *Node) bool { return n.Foreign },
}

const (
	manyCalls   = 10              // a queue is only checked if at least this many calls are waiting
	callTimeout = 5 * time.Second // the default call timeout in Erlang and Elixir

	// Callers that give up are an outage if they do so in this many periods, and on this many calls. A single burst, as when
	// a caller's node goes down, isn't one.
	outagePeriods = 4
	outageCalls   = 20
)

// services finds the services of Go nodes that fail their callers. It reports only one symptom of each: the first that is Bad,
// or else the first warning.
func services(v *view) (found []Problem) {
	symptoms := slices.Concat(perNode(longQueues, abandonedCalls)(v), blockedCallers(v))
	reported := map[string]bool{}
	for _, level := range []string{Bad, Warn} {
		for _, p := range symptoms {
			if id := p.ids()[0]; p.Level == level && !reported[id] {
				reported[id] = true
				found = append(found, v.blame(p, v.causeOf(v.byName[p.Nodes[0]])))
			}
		}
	}
	return found
}

// longQueues finds services that can't keep up with their queue.
func longQueues(v *view, n *Node) (found []Problem) {
	last, _ := n.Latest()
	for _, s := range last.Services {
		if n.queueState(s) != queueFine {
			found = append(found, v.queueProblem(n, s))
		}
	}
	return found
}

// abandonedCalls finds services whose callers nearly all give up.
func abandonedCalls(v *view, n *Node) (found []Problem) {
	last, _ := n.Latest()
	for _, calls := range last.Recent {
		if sum, isBad := outageOf(calls); isBad {
			found = append(found, v.givingUpProblem(n, calls.Name, sum))
		}
	}
	return found
}

// blockedCallers finds services that keep processes on other nodes waiting. Callers with a long timeout pile up well before
// any of them gives up.
func blockedCallers(v *view) (found []Problem) {
	for i := range v.Nodes {
		n := &v.Nodes[i]
		if n.Missing != "" || n.Temporary || n.outcome(waitingRule.needs).State == Failed {
			continue
		}
		for _, b := range n.blockages() {
			s := v.serviceBlocking(&b)
			if s == nil {
				continue
			}
			last, _ := v.byName[s.node].Latest()
			// A blockage drops to Warn when its callers begin to time out. This keeps the incident open until outageOf
			// detects the outage.
			beginsToTimeOut := b.level == Warn && slices.Contains(last.recentCalls(s.name).Callers, n.Name)
			if b.level == Bad || beginsToTimeOut {
				found = append(found, v.blockedCallersProblem(n, &b, s))
			}
		}
	}
	return found
}

func (v *view) blockedCallersProblem(callers *Node, b *blockage, s *stuckService) Problem {
	return Problem{
		Kind:    KindService,
		about:   s.name,
		Level:   b.level,
		Nodes:   []string{s.node},
		Service: s.name,
		Text:    fmt.Sprintf("Service %s on %s keeps its callers waiting", s.name, v.short[s.node]),
		many:    "have services that keep their callers waiting",
		Note:    "callers wait",
		Why: b.atLeast("At least ") + fmt.Sprintf("%s processes on %s are waiting for it. ", count(b.Count), v.short[callers.Name]) +
			strings.TrimSpace(b.describe()),
		Fix: "Check what the service depends on, such as a database.",
	}
}

// outageOf reports whether callers have given up on nine in ten of the latest calls, and returns the sum of those calls. It
// looks back only as far as the last period in which the service was working.
func outageOf(calls contract.RecentCalls) (sum contract.Period, isBad bool) {
	periods := 0
	for age, p := range calls.Periods {
		if age == 0 || p.Finished == 0 { // the current period is incomplete
			continue
		}
		if !isFailing(p) {
			break
		}
		periods++
		sum.Finished += p.Finished
		sum.Canceled += p.Canceled
		isEnough := periods >= outagePeriods && sum.Canceled >= outageCalls
		if isEnough && nearlyAllCanceled(sum) {
			return sum, true
		}
	}
	return contract.Period{}, false
}

// beginsToFail reports whether callers are giving up on nearly all calls, but began so recently that outageOf can't tell yet.
func beginsToFail(calls contract.RecentCalls) bool {
	var sum contract.Period
	for age, p := range calls.Periods {
		if p.Finished == 0 {
			continue
		}
		if !isFailing(p) {
			break
		}
		if age > 2*outagePeriods {
			return false
		}
		sum.Finished += p.Finished
		sum.Canceled += p.Canceled
	}
	return sum.Canceled >= fewCallers && nearlyAllCanceled(sum)
}

func nearlyAllCanceled(p contract.Period) bool { return 10*p.Canceled >= 9*p.Finished }

// isFailing reports whether callers gave up on most calls in a period.
func isFailing(p contract.Period) bool { return 2*p.Canceled > p.Finished }

func (v *view) givingUpProblem(n *Node, service string, sum contract.Period) Problem {
	return Problem{
		Kind:    KindService,
		about:   service,
		Level:   Bad,
		Service: service,
		Text:    fmt.Sprintf("Callers give up waiting for service %s on %s", service, v.short[n.Name]),
		many:    "have services whose callers give up",
		Note:    "callers give up",
		Why:     fmt.Sprintf("Of its latest %s calls, %s timed out or were canceled before it replied.", count(sum.Finished), count(sum.Canceled)),
		Fix:     "Check what the service depends on, such as a database.",
	}
}

// queueState says whether a service keeps up with its waiting calls.
type queueState int

const (
	queueFine  queueState = iota
	queueSlow             // callers wait for longer than the default timeout
	queueStuck            // no call finishes
)

func (n *Node) queueState(s contract.Calls) queueState {
	if s.Waiting < manyCalls {
		return queueFine
	}
	last, _ := n.Latest()
	began, before := n.firstWaiting(s.Name)
	elapsed := last.At.Sub(began)
	if elapsed < time.Second {
		return queueFine
	}
	finished := (s.Finished - s.Canceled) - (before.Finished - before.Canceled) // a caller that gives up isn't progress
	switch {
	case finished == 0:
		return queueStuck
	case finished > 0 && elapsed*time.Duration(s.Waiting)/time.Duration(finished) < callTimeout:
		return queueFine
	}
	return queueSlow
}

// queueLevel rates a service's queue, and returns "" if it is fine. Long polls can occupy all workers of a healthy service, so
// a queue is only Bad if it grows or overflows, or if callers keep giving up.
func (n *Node) queueLevel(s contract.Calls) string {
	state := n.queueState(s)
	if state == queueFine {
		return ""
	}
	last, _ := n.Latest()
	if n.rejectsCalls(s) || last.callersKeepGivingUp(s.Name) {
		return Bad
	}
	growth := n.queueGrowth(s.Name)
	if state == queueStuck {
		return badIf(growth > 0)
	}
	return badIf(growth >= pileUp) // a queue that is being served fluctuates
}

// queueGrowth returns by how much a service's queue has grown over the latest pulses, or 0 unless it has grown with each.
func (n *Node) queueGrowth(service string) (growth int64) {
	history := n.callHistory(service)
	for i := 1; i < len(history); i++ {
		added := history[i].Waiting - history[i-1].Waiting
		if added <= 0 {
			return 0
		}
		growth += added
	}
	return growth
}

// rejectsCalls reports whether a service has turned calls away during the latest pulses.
func (n *Node) rejectsCalls(now contract.Calls) bool {
	return slices.ContainsFunc(n.callHistory(now.Name), func(before contract.Calls) bool {
		return before.Waiting > 0 && before.Rejected < now.Rejected
	})
}

// callHistory returns a service's counters in the latest pulses, oldest first. They are zero in a pulse in which no call waited.
func (n *Node) callHistory(service string) []contract.Calls {
	pulses := recent(n.answeredPulses(), Confirmations)
	history := make([]contract.Calls, len(pulses))
	for i, p := range pulses {
		if at := slices.IndexFunc(p.Services, func(s contract.Calls) bool { return s.Name == service }); at >= 0 {
			history[i] = p.Services[at]
		}
	}
	return history
}

// callersKeepGivingUp reports whether calls to a service were canceled in several of the latest periods. A single burst, as when
// a caller's node goes down, doesn't count.
func (p *Pulse) callersKeepGivingUp(service string) bool {
	periods := 0
	for age, period := range p.recentCalls(service).Periods {
		if age <= 2*outagePeriods && period.Canceled > 0 {
			periods++
		}
	}
	return periods >= Confirmations
}

// firstWaiting finds the pulse in which the service's current backlog was first seen. It returns the time of that pulse and
// the service's counters. The latest pulse must show the backlog.
func (n *Node) firstWaiting(service string) (at time.Time, first contract.Calls) {
	for _, p := range slices.Backward(n.answeredPulses()) {
		i := slices.IndexFunc(p.Services, func(s contract.Calls) bool { return s.Name == service && s.Waiting >= manyCalls })
		if i < 0 {
			break
		}
		at, first = p.At, p.Services[i]
	}
	return at, first
}

func (v *view) queueProblem(n *Node, s contract.Calls) Problem {
	p := Problem{
		Kind:    KindService,
		about:   s.Name,
		Level:   n.queueLevel(s),
		Service: s.Name,
		Text:    fmt.Sprintf("Service %s on %s has %s waiting", s.Name, v.short[n.Name], several(s.Waiting, "call", "calls")),
		many:    "have services that can't keep up with their calls",
		Note:    count(s.Waiting) + " calls waiting",
		Why:     "Calls arrive faster than the service can handle them, so callers may time out while they wait.",
		Fix:     "Give it more workers (node.Workers), make its calls faster, or start more nodes.",
		Run:     command("gonode top %s --sort messages", n.Name),
	}
	if n.queueState(s) == queueStuck {
		p.many = "have services that are stuck"
		p.Why = fmt.Sprintf("The service is stuck: %s running, and none has finished recently.", several(s.Running, "call is", "calls are"))
		p.Fix = "Check what the service depends on, such as a database, and add timeouts to those calls."
	}
	if p.Level == Warn {
		p.Why += " Its queue is steady, so the calls may be long polls."
	}
	if s.Slowest != "" && s.Mean > 0 {
		p.Why += fmt.Sprintf(" Its slowest function is %s, for which callers wait %s on average.", s.Slowest,
			(time.Duration(s.Mean) * time.Millisecond).String())
	}
	return p
}
