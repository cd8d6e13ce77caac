package health

import (
	"fmt"
	"slices"
	"time"

	"gonode/internal/format/contract"
)

var servicesRule = rule{
	area:  "services",
	kinds: []string{KindService},
	needs: []Query{QueryPulse},
	find:  perNode(services),
	on:    func(n *Node) bool { return n.Foreign },
}

const (
	manyCalls   = 10              // a service is only checked if at least this many calls are waiting
	callTimeout = 5 * time.Second // the default call timeout in Erlang and Elixir
)

// services finds services of Go nodes that are stuck, or whose callers time out while they wait.
func services(v *view, n *Node) []Problem {
	last, _ := n.Latest()
	var found []Problem
	for _, s := range last.Services {
		if s.Waiting < manyCalls {
			continue
		}
		began, before, known := n.firstWaiting(s.Name)
		elapsed := last.At.Sub(began)
		if !known || elapsed < time.Second {
			continue
		}
		finished := (s.Finished - s.Canceled) - (before.Finished - before.Canceled) // a caller that gives up isn't progress
		if finished > 0 && elapsed*time.Duration(s.Waiting)/time.Duration(finished) < callTimeout {
			continue
		}
		found = append(found, v.serviceProblem(n, s, finished == 0))
	}
	return found
}

// firstWaiting finds the pulse in which the service's current backlog was first seen. It returns the time of that pulse and
// the service's counters.
func (n *Node) firstWaiting(service string) (at time.Time, first contract.Calls, known bool) {
	for _, p := range slices.Backward(n.Pulses) {
		if p.Silent {
			continue
		}
		i := slices.IndexFunc(p.Services, func(s contract.Calls) bool { return s.Name == service && s.Waiting >= manyCalls })
		if i < 0 {
			break
		}
		at, first = p.At, p.Services[i]
		known = true
	}
	return at, first, known
}

func (v *view) serviceProblem(n *Node, s contract.Calls, isStuck bool) Problem {
	p := Problem{
		Kind:    KindService,
		about:   s.Name,
		Level:   Bad,
		Service: s.Name,
		Text:    fmt.Sprintf("Service %s on %s has %s waiting", s.Name, v.short[n.Name], several(s.Waiting, "call", "calls")),
		many:    "have services that can't keep up with their calls",
		Note:    count(s.Waiting) + " calls waiting",
		Why:     "Calls arrive faster than the service can handle them, so callers time out while they wait.",
		Fix:     "Give it more workers (node.Workers), make its calls faster, or start more nodes.",
		Run:     command("gonode top %s --sort messages", n.Name),
	}
	if isStuck {
		p.many = "have services that are stuck"
		p.Why = fmt.Sprintf("The service is stuck: %s running, and none has finished recently.", several(s.Running, "call is", "calls are"))
		p.Fix = "Check what the service depends on, such as a database, and add timeouts to those calls."
	}
	if s.Slowest != "" && s.Mean > 0 {
		p.Why += fmt.Sprintf(" Its slowest function is %s, for which callers wait %s on average.", s.Slowest,
			(time.Duration(s.Mean) * time.Millisecond).String())
	}
	return p
}
