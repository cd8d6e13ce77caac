package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// MaxErrors is the number of errors in a window after which a node stops counting, so that a flood costs no more.
	MaxErrors = 100

	steadyRate = 0.2 // errors per second that cause a warning
	highRate   = 1   // errors per second that are a bad problem
	unusual    = 5   // times the usual rate

	learnTime = 10 * time.Minute // before a node has a usual rate
	adaptTime = time.Hour        // in which the usual rate follows a gradual change
)

// Errors counts the errors that a node has logged in a window of time.
type Errors struct {
	At           time.Time `json:"at"` // the end, by our clock
	Count        int64     `json:"count"`
	Milliseconds int64     `json:"milliseconds"`       // of the window, or until MaxErrors were counted
	Examples     []Crash   `json:"examples,omitempty"` // the first ones
}

// Crash describes why a process has exited, or logged an error. All fields may be empty.
type Crash struct {
	Reason string   `json:"reason,omitempty"` // with _ for everything but atoms
	Stack  []string `json:"stack,omitempty"`
	Place  string   `json:"place,omitempty"` // the innermost function outside OTP and Elixir
}

// Baseline is the rate of errors that is usual for a node.
type Baseline struct {
	Since time.Time `json:"since"`
	Rate  float64   `json:"rate"`
}

func (e Errors) rate() float64 { return 1000 * float64(e.Count) / float64(max(e.Milliseconds, 1000)) }

// LogsErrors reports whether the node has logged an error in the latest window.
func (n *Node) LogsErrors() bool { return len(n.Errors) > 0 && n.Errors[len(n.Errors)-1].Count > 0 }

// LearnErrorRate updates the usual rate after a window. An unusual rate is never learned, so an outage stays a problem
// however long it lasts, unless it had begun before the node was first watched.
func (n *Node) LearnErrorRate() {
	var rate float64
	for _, e := range n.Errors {
		rate += e.rate() / float64(len(n.Errors))
	}
	switch last, u := n.Errors[len(n.Errors)-1], &n.Usual; {
	case u.Since.IsZero():
		*u = Baseline{last.At, rate}
	case last.At.Sub(u.Since) < learnTime:
		u.Rate = min(u.Rate, rate)
	case rate < max(highRate, unusual*u.Rate):
		u.Rate += (rate - u.Rate) * float64(last.Milliseconds) / float64(adaptTime.Milliseconds())
	}
}

// loggedErrors finds a node that has logged errors in several windows in a row. A single burst isn't reported.
func loggedErrors(v *view, n *Node) []Problem {
	windows := recent(n.Errors, Confirmations)
	if windows == nil {
		return nil
	}
	least, last := slices.MinFunc(windows, func(a, b Errors) int { return cmp.Compare(a.rate(), b.rate()) }).rate(), windows[len(windows)-1]
	isUnusual := last.At.Sub(n.Usual.Since) < learnTime || least >= unusual*n.Usual.Rate
	if least < steadyRate || least < highRate && !isUnusual {
		return nil
	}
	rate := count(int64(60*last.rate())) + " errors a minute"
	if last.Count >= MaxErrors {
		rate = "at least " + rate
	}
	p := Problem{
		Kind:  KindErrors,
		Level: badIf(least >= highRate && isUnusual),
		Text:  v.short[n.Name] + " is logging " + rate,
		many:  "are logging many errors",
		Note:  rate,
		Why:   "Requests or jobs are probably failing.",
		Fix:   "See the node's log for the full messages. If the errors began with a deployment, consider rolling it back.",
	}
	if !isUnusual {
		p.Why += " This rate is normal for this node."
	}
	typical, share := typicalCrash(windows)
	if share > 0.5 {
		p.Text += ", mostly in " + Module(typical.Place)
	} else if share > 0 {
		p.Text += ", often in " + Module(typical.Place)
	}
	if typical.Reason != "" {
		p.Why += fmt.Sprintf(" A typical reason is %s.", strings.ReplaceAll(typical.Reason, "Elixir.", ""))
	}
	p.Stack = frames(typical.Stack)
	return []Problem{p}
}

// typicalCrash returns an example from the most frequent place, and that place's share of all examples. It ignores
// places with less than a fifth, because they may be unrelated. If no place is left, it returns only a reason.
func typicalCrash(windows []Errors) (typical Crash, share float64) {
	var examples []Crash
	for _, e := range windows {
		examples = append(examples, e.Examples...)
	}
	votes := map[string]float64{}
	for _, c := range examples {
		votes[c.Place]++
	}
	for _, c := range examples {
		if s := votes[c.Place] / float64(len(examples)); c.Place != "" && s >= max(share, 0.2) {
			typical, share = c, s
		} else if typical.Place+typical.Reason == "" {
			typical.Reason = c.Reason
		}
	}
	return typical, share
}
