package form

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/otp/evaluate"
)

// facts is a Remote with fixed results for a probe of b@h by a@h. It records the steps that touch the network between them.
type facts struct {
	Remote
	policy       Policy
	outcome      Outcome // of each handshake with b@h
	ownOutcome   Outcome // of the one with itself
	hasLongNames bool
	isPortClosed bool
	canConnect   bool

	steps   []string
	pending []func()
}

func (f *facts) Now() time.Time              { return time.Time{} }
func (f *facts) After(time.Duration, func()) {}

func (f *facts) reply(step string, do func()) {
	if step != "" {
		f.steps = append(f.steps, step)
	}
	f.pending = append(f.pending, do)
}

func (f *facts) Policy(_ Call, _ string, done func(Policy, error)) {
	f.reply("", func() { done(f.policy, nil) })
}

func (f *facts) Handshake(_ Call, h Handshakes, done func(map[string]Attempt, error)) {
	step, attempt := "handshake", Attempt{Settings: Settings{IsAllowed: true}, Outcome: f.outcome, HasLongNames: f.hasLongNames}
	switch {
	case f.outcome == OutcomeUnsupported:
		step = ""
	case len(h.Skipped) > 0:
		step, attempt.Outcome = "", OutcomeSkipped
	case h.To[0] == "a@h":
		step, attempt.Outcome = "own-handshake", f.ownOutcome
	}
	f.reply(step, func() { done(map[string]Attempt{h.To[0]: attempt}, nil) })
}

func (f *facts) CheckPort(_ Call, to string, _ time.Duration, done func(evaluate.Failure, error)) {
	var failure evaluate.Failure
	if f.isPortClosed {
		failure.Reason = "closed"
	}
	f.reply(map[string]string{"a@h": "own-port", "b@h": "port"}[to], func() { done(failure, nil) })
}

func (f *facts) ConnectHidden(_ Call, _ string, done func(bool, error)) {
	f.reply("hidden", func() { done(f.canConnect, nil) })
}

func TestProbeTakesOnlyTheStepsThatItsVerdictNeeds(t *testing.T) {
	allowed := Settings{IsAllowed: true}
	open, listing, certified := Policy{Settings: allowed, ListsAlias: true}, Policy{Settings: allowed}, Policy{Settings: allowed, ListsHosts: true}
	withTLS := Policy{Settings: Settings{IsAllowed: true, HasTLS: true}}
	const selfTest = "handshake port own-port own-handshake"
	for _, c := range []struct {
		name      string
		facts     facts
		isDoubted bool
		steps     string
		isReached bool
		method    probeMethod
	}{
		{name: "response", facts: facts{policy: open, outcome: OutcomeResponded}, steps: "handshake", isReached: true, method: methodHandshake},
		{name: "allow list", facts: facts{policy: listing}, steps: "port", isReached: true},
		{name: "allow list and closed port", facts: facts{policy: listing, isPortClosed: true}, isDoubted: true, steps: "port"},
		{name: "not on the list", facts: facts{policy: Policy{ListsHosts: true}}},
		{name: "unknown module", facts: facts{policy: open, outcome: OutcomeUnsupported}, steps: "port", isReached: true},
		{name: "failed join", facts: facts{policy: listing}, isDoubted: true, steps: "port hidden"},
		{name: "repair", facts: facts{policy: listing, canConnect: true}, isDoubted: true, steps: "port hidden", isReached: true},
		{name: "wrong kind of name", facts: facts{policy: listing, hasLongNames: true}, steps: "port hidden"},
		{name: "TLS on one side", facts: facts{policy: withTLS}, steps: "port hidden"},
		{name: "certificate for another host", facts: facts{policy: certified, outcome: OutcomeRefused}, steps: "handshake hidden"},
		{name: "timeout", facts: facts{policy: open, outcome: OutcomeTimeout, canConnect: true}, steps: "handshake port"},
		{
			name: "refused certificate", facts: facts{policy: certified, outcome: OutcomeFailed, ownOutcome: OutcomeResponded},
			steps: selfTest, method: methodHandshake,
		},
		{
			name: "own fault", facts: facts{policy: open, outcome: OutcomeFailed, ownOutcome: OutcomeFailed},
			steps: selfTest + " hidden", method: methodUnproven,
		},
		{
			name: "changed release", facts: facts{policy: open, outcome: OutcomeFailed, ownOutcome: OutcomeFailed, canConnect: true},
			steps: selfTest + " hidden handshake", isReached: true, method: methodPortCheck,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			q := &Probe{From: "a@h", To: []string{"b@h"}, Patient: true}
			if c.isDoubted {
				q.doubted = q.To
			}
			var answers []Answer
			q.Run(&c.facts, func(a Answer, err error) {
				require.NoError(t, err)
				answers = append(answers, a)
			})
			for i := 0; i < len(c.facts.pending); i++ {
				c.facts.pending[i]()
			}
			require.Len(t, answers, 1)
			require.Equal(t, c.steps, strings.Join(c.facts.steps, " "))
			require.Equal(t, c.isReached, len(answers[0].Reached) == 1)
			require.Equal(t, !c.isReached, len(answers[0].Failed) == 1)
			require.Equal(t, c.method, answers[0].method)
		})
	}
}
