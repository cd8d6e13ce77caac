// Package eventjson defines the public JSON format of events. HTTP streams, hooks and the gonode command all use [Event].
package eventjson

import (
	"bytes"
	"encoding/json"
	"time"

	"gonode/etf"
	"gonode/events"
)

// Version is the value of "v" in every object. It changes when a field is removed or changes its meaning.
const Version = 1

// The names of events.
const (
	NodeUp            = "nodeup"
	NodeDown          = "nodedown"
	Synced            = "synced"
	Skipped           = "skipped"
	Decision          = "decision"
	StrategyFailed    = "strategy_failed"
	StrategyRecovered = "strategy_recovered"

	// These are kinds of decisions, which can also be selected as events; see [Event.Select].
	Problem = "problem"
	Solved  = "solved"

	// BadProblem selects the problem and solved events whose level is bad. No event has this name.
	BadProblem = "bad_problem"

	// These events occur only in HTTP streams, and have only the fields V and Name.
	Reset = "reset" // the stream can't be resumed: the client must discard its member list, and a new one follows
	End   = "end"   // the node or the server is shutting down
)

// Selectable returns the names of the events that clients and hooks can select.
func Selectable() []string {
	return []string{NodeUp, NodeDown, Problem, Solved, BadProblem, Decision, StrategyFailed, StrategyRecovered}
}

// IsNode reports whether name is nodeup or nodedown. These two events are selected by default; the other selectable events
// require the events.Discovery option.
func IsNode(name string) bool { return name == NodeUp || name == NodeDown }

// IsProblem reports whether name selects problem or solved events, which occur only while the health checks run.
func IsProblem(name string) bool { return name == Problem || name == Solved || name == BadProblem }

// MaxReason is the length in bytes at which a nodedown reason is truncated.
const MaxReason = 4096

// Event is a published event. Name determines which fields are set. Fields for which zero is a valid value are pointers, so
// that the JSON omits them only if they aren't set. Future versions may add fields.
type Event struct {
	V    int       `json:"v,omitempty"` // Version
	Time time.Time `json:"time,omitzero"`
	Name string    `json:"event"`
	ID   string    `json:"id,omitempty"`   // identifies a problem; in the gonode command's output, it is used to resume a stream
	Self string    `json:"self,omitempty"` // the node that reports the event; set only for hooks
	Seq  *uint64   `json:"seq,omitempty"`

	Kind         string  `json:"kind,omitempty"` // the kind of a decision
	Node         string  `json:"node,omitempty"`
	Peer         string  `json:"peer,omitempty"`
	Source       string  `json:"source,omitempty"`
	Hidden       *bool   `json:"hidden,omitempty"`
	Initial      *bool   `json:"initial,omitempty"` // the node was already up when the reader subscribed
	Reason       *string `json:"reason,omitempty"`  // for nodedown, the reason in Erlang syntax, or "" if there is none
	Error        string  `json:"error,omitempty"`
	Creation     *uint32 `json:"creation,omitempty"`
	ConnectionID *uint64 `json:"connection_id,omitempty"`
	Members      *int    `json:"members,omitempty"` // number of nodes that were up
	Count        uint64  `json:"count,omitempty"`   // number of skipped events
	Text         string  `json:"text,omitempty"`    // a one-line description of a selectable event

	// These fields describe a problem; see [events.Problem].
	Problem string `json:"problem,omitempty"` // its kind
	Level   string `json:"level,omitempty"`
	Cause   string `json:"cause,omitempty"`
	Remedy  string `json:"remedy,omitempty"`
}

// New converts ev to the public format. self is the name of the reporting node, and may be empty.
func New(self string, ev events.Event) Event {
	e := Event{V: Version}
	set := func(name string, seq uint64, at time.Time) {
		e.Name = name
		e.Seq = &seq
		e.Time = at.UTC()
	}
	switch ev := ev.(type) {
	case events.NodeUp:
		set(NodeUp, ev.Seq, ev.Time)
		e.Node = ev.Node
		e.Hidden = &ev.Hidden
		e.Initial = &ev.Initial
		e.Text = ev.Node + " is up"
		e.Creation = &ev.Creation
		e.ConnectionID = &ev.ConnectionID
	case events.NodeDown:
		set(NodeDown, ev.Seq, ev.Time)
		e.Node = ev.Node
		e.Hidden = &ev.Hidden
		e.Reason = new("")
		e.Creation = &ev.Creation
		e.ConnectionID = &ev.ConnectionID
		e.Text = ev.Node + " is down"
		if ev.Reason != nil {
			*e.Reason = etf.FormatLimit(ev.Reason, MaxReason)
			e.Text += ": " + *e.Reason
		}
		if ev.Err != nil {
			e.Error = ev.Err.Error()
		}
	case events.Synced:
		set(Synced, ev.Seq, ev.Time)
		e.Members = &ev.Members
	case events.Skipped:
		set(Skipped, ev.Seq, ev.Time)
		e.Count = ev.Count
	case events.Decision:
		set(Decision, ev.Seq, ev.Time)
		e.Kind = ev.Kind
		e.Node = ev.Node
		e.Peer = ev.Peer
		e.Source = ev.Source
		e.Text = ev.String()
		e.setReason(ev.Reason)
	case events.Problem:
		e = New("", ev.Decision)
		e.ID = ev.ID
		e.Problem = ev.Type
		e.Level = ev.Level
		e.Cause = ev.Cause
		e.Remedy = ev.Remedy
	case events.StrategyFailed:
		set(StrategyFailed, ev.Seq, ev.Time)
		e.Source = ev.Source
		e.Text = "Discovery failed for topology " + ev.Source + ": " + ev.Reason
		e.setReason(ev.Reason)
	case events.StrategyRecovered:
		set(StrategyRecovered, ev.Seq, ev.Time)
		e.Source = ev.Source
		e.Text = "Discovery has recovered for topology " + ev.Source
	}
	e.Self = self
	if self != "" && e.Node == "" && e.Text != "" {
		e.Text += " (reported by " + self + ")"
	}
	return e
}

// Select reports whether a reader that has selected certain event names receives e, and returns the event to deliver. A
// problem or its solution is a decision, unless the reader has selected only its kind. In that case, the kind is its name.
func (e Event) Select(isSelected func(name string) bool) (Event, bool) {
	if IsProblem(e.Kind) && !isSelected(e.Name) {
		e.Name = e.Kind
	}
	if isSelected(e.Name) {
		return e, true
	}
	return e, e.Level == "bad" && isSelected(BadProblem)
}

func (e *Event) setReason(reason string) {
	if reason != "" {
		e.Reason = &reason
	}
}

// JSON returns e as a JSON object on one line, without a newline.
func (e Event) JSON() []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(e) // fails only for times after the year 9999
	return bytes.TrimRight(b.Bytes(), "\n")
}
