package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

var errorsRule = rule{
	area:  "logged errors",
	kinds: []string{KindErrors},
	needs: []Query{QueryErrors},
	find:  perNode(loggedErrors),
}

const (
	// DefaultErrorRate is the number of logged errors per second at which a problem is rated Bad. A tenth of that rate
	// causes a warning. The threshold is this high because anyone on the internet can make a web server log a few errors
	// a second by sending malformed requests.
	DefaultErrorRate = 5

	// MaxErrors is the count at which a node stops counting errors in a window, so that a flood of errors stays cheap to
	// monitor. Rates are computed over at least one second, so MaxErrors per second is also the highest measurable rate.
	MaxErrors = 100

	fewErrors = 3 // a window with fewer errors than this is ignored, even if its error rate is high
)

// Errors counts the errors that a node has logged in a window of time.
type Errors struct {
	At           time.Time `json:"at"` // the end of the window, by our clock
	Count        int64     `json:"count"`
	Milliseconds int64     `json:"milliseconds"`       // the length of the window, or the time until MaxErrors was reached
	Examples     []Crash   `json:"examples,omitempty"` // the first few errors
}

// Crash describes why a process exited or logged an error. Any field may be empty.
type Crash struct {
	Reason string   `json:"reason,omitempty"` // the reason term, with everything except atoms replaced by _
	Stack  []string `json:"stack,omitempty"`
	Place  string   `json:"place,omitempty"` // the innermost function outside OTP and Elixir
}

func (e Errors) rate() float64 { return 1000 * float64(e.Count) / float64(max(e.Milliseconds, 1000)) }

// LogsErrors reports whether the node has logged an error in the latest window.
func (n *Node) LogsErrors() bool { return len(n.Errors) > 0 && n.Errors[len(n.Errors)-1].Count > 0 }

// SuspectsErrors reports whether the latest window has an error rate that is Bad if the next window confirms it.
func (n *Node) SuspectsErrors() bool {
	_, level := n.errorLevel()
	return n.LogsErrors() && level != Bad && n.Errors[len(n.Errors)-1].rate() >= n.badErrorRate()
}

func (n *Node) badErrorRate() float64 { return cmp.Or(n.ErrorRate, DefaultErrorRate) }

// errorLevel returns the recent window with the median error rate, and the problem level for that rate ("" if it is
// harmless). The median is used so that a single burst or a single quiet window doesn't change the level.
func (n *Node) errorLevel() (median Errors, level string) {
	if len(n.Errors) == 0 {
		return Errors{}, ""
	}
	byRate := func(a, b Errors) int { return cmp.Compare(a.rate(), b.rate()) }
	sorted := slices.SortedFunc(slices.Values(n.recentErrors()), byRate)
	median = sorted[(len(sorted)-1)/2]
	limit := n.badErrorRate()
	if median.Count < fewErrors || median.rate() < limit/10 {
		return median, ""
	}
	return median, badIf(median.rate() >= limit)
}

func (n *Node) recentErrors() []Errors { return recent(n.Errors, min(len(n.Errors), Confirmations)) }

// loggedErrors finds a node that logs errors at a high rate.
func loggedErrors(v *view, n *Node) []Problem {
	median, level := n.errorLevel()
	if level == "" {
		return nil
	}
	rate := count(int64(60*median.rate())) + " errors a minute"
	if median.Count >= MaxErrors {
		rate = "at least " + rate
	}
	p := Problem{
		Kind:  KindErrors,
		Level: level,
		Text:  v.short[n.Name] + " is logging " + rate,
		many:  "are logging many errors",
		Note:  rate,
		Why:   "Requests or jobs are probably failing.",
		Fix: "See the node's log for the full messages. If the errors began with a deployment, consider rolling it back. " +
			"If they are harmless, filter them out, or raise --error-rate.",
	}
	typical, share := typicalCrash(n.recentErrors())
	if share > 0.5 {
		p.Text += ", mostly in " + Module(typical.Place)
	} else if share > 0 {
		p.Text += ", often in " + Module(typical.Place)
	}
	if typical.Reason != "" {
		p.Why += fmt.Sprintf(" A typical reason is %s.", strings.ReplaceAll(typical.Reason, "Elixir.", ""))
	}
	p.Stack = frames(typical.Stack)
	return []Problem{v.blame(p, v.causeOf(n))}
}

// typicalCrash returns an example crash from the most common Place, and the fraction of all examples that have this Place.
// If that fraction is below 20%, the Place may be a coincidence, so the returned crash has only a Reason.
func typicalCrash(windows []Errors) (typical Crash, share float64) {
	var examples []Crash
	for _, e := range windows {
		examples = append(examples, e.Examples...)
	}
	votes := map[string]float64{}
	for _, c := range examples {
		votes[c.Place]++
	}
	const minShare = 0.2
	for _, c := range examples {
		placeShare := votes[c.Place] / float64(len(examples))
		if c.Place != "" && placeShare >= max(share, minShare) {
			typical, share = c, placeShare
		}
	}
	if share > 0 {
		return typical, share
	}
	for _, c := range examples {
		if c.Reason != "" {
			return Crash{Reason: c.Reason}, 0
		}
	}
	return Crash{}, 0
}
