package health

import (
	"fmt"
	"slices"
	"time"

	"gonode/internal/format/contract"
)

// A stuck service makes its callers wait, crash and log errors. Those problems are only warnings, so that one cause opens
// one incident.

// aftermath is how long the callers of a service may still show symptoms after it has recovered.
const aftermath = time.Minute

// A stuckService is a service that is Bad, was Bad a moment ago, or is about to be.
type stuckService struct {
	name, node string
	callers    []string // the nodes that have given up on calls
}

// stuckServices returns the stuck services of all Go nodes that are responding.
func (v *view) stuckServices() (all []stuckService) {
	for i := range v.Nodes {
		if n := &v.Nodes[i]; n.isGo() && n.Missing == "" && !n.IsSilent() {
			all = append(all, n.stuckServices()...)
		}
	}
	return all
}

func (n *Node) stuckServices() (all []stuckService) {
	last, _ := n.Latest()
	for _, s := range last.Services {
		if n.queueLevel(s) == Bad {
			all = append(all, stuckService{s.Name, n.Name, last.recentCalls(s.Name).Callers})
		}
	}
	// The callers' symptoms may be confirmed sooner than the service's problem, so they wait for its verdict.
	for _, calls := range last.Recent {
		if beginsToFail(calls) {
			all = append(all, stuckService{calls.Name, n.Name, calls.Callers})
		}
	}
	for _, p := range n.pulsesInAftermath() {
		for _, calls := range p.Recent {
			if _, isBad := outageOf(calls); isBad {
				all = append(all, stuckService{calls.Name, n.Name, calls.Callers})
			}
		}
	}
	return all
}

// pulsesInAftermath returns the pulses that are at most aftermath older than the latest one.
func (n *Node) pulsesInAftermath() []Pulse {
	last, _ := n.Latest()
	return slices.DeleteFunc(slices.Clone(n.Pulses), func(p Pulse) bool { return last.At.Sub(p.At) > aftermath })
}

// recentCalls returns the recent calls to a service. The result is zero unless callers have given up on some of them.
func (p *Pulse) recentCalls(service string) contract.RecentCalls {
	for _, calls := range p.Recent {
		if calls.Name == service {
			return calls
		}
	}
	return contract.RecentCalls{}
}

// serviceCalledBy returns a stuck service on another node whose calls the given node has given up on, or nil.
func serviceCalledBy(stuck []stuckService, node string) *stuckService {
	for i, s := range stuck {
		if s.node != node && slices.Contains(s.callers, node) {
			return &stuck[i]
		}
	}
	return nil
}

// causeOf returns the stuck service that a node depends on, directly or through the services of other Go nodes. It returns
// nil if there is none, or if the nodes depend on each other, so that none of them is known to be the cause.
func (v *view) causeOf(n *Node) *stuckService {
	cause := serviceCalledBy(v.stuck, n.Name)
	if cause == nil {
		return nil
	}
	for range v.stuck {
		next := serviceCalledBy(v.stuck, cause.node)
		if next == nil {
			return cause
		}
		cause = next
	}
	return nil
}

// serviceAwaitedBy returns the stuck service that a process is waiting for, directly or through other processes, or nil.
func (v *view) serviceAwaitedBy(m Mailbox) *stuckService {
	if len(m.Calls) == 0 {
		return nil
	}
	callee := m.Calls[len(m.Calls)-1]
	for _, s := range v.stuck {
		if s.mayBe(callee) {
			return &s
		}
	}
	return nil
}

// mayBe reports whether the service could be the process that a Sample names as callee. A pid matches any service on its node.
func (s *stuckService) mayBe(callee Mailbox) bool {
	return callee.Node == s.node && (callee.Registered == s.name || callee.Registered == "")
}

// serviceBlocking returns the service that the processes of b are calling. It returns nil unless exactly one
// matching service has several unfinished calls.
func (v *view) serviceBlocking(b *blockage) *stuckService {
	if !b.isQueue() {
		return nil
	}
	callee := b.Calls[0]
	n := v.byName[callee.Node]
	if n == nil || n.Missing != "" || n.IsSilent() {
		return nil
	}
	var found *stuckService
	for _, p := range n.pulsesInAftermath() { // a blockage outlasts its cause by a sample or two
		for name, calls := range p.Unfinished {
			s := &stuckService{name: name, node: callee.Node}
			if calls < fewCallers || !s.mayBe(callee) {
				continue
			}
			if found != nil && found.name != name {
				return nil
			}
			found = s
		}
	}
	return found
}

// blame makes p a warning that points to its cause. It returns p unchanged if cause is nil.
func (v *view) blame(p Problem, cause *stuckService) Problem {
	if cause != nil {
		p.Level = Warn
		p.Why += fmt.Sprintf(" The likely cause is service %s on %s, which isn't replying in time.", cause.name, v.short[cause.node])
	}
	return p
}
