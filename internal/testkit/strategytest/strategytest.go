// Package strategytest runs a strategy in a test and formats the node sets that it sends as text.
package strategytest

import (
	"context"
	"strings"
	"testing"
	"time"

	"gonode/strategy"
)

// Running is a strategy that runs until Stop is called or the test ends. It is not safe for concurrent use.
type Running struct {
	t      testing.TB
	sets   chan strategy.Set
	cancel context.CancelFunc
	done   chan error
}

// Run starts s.
func Run(t testing.TB, s strategy.Strategy) *Running {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	r := &Running{t: t, sets: make(chan strategy.Set), cancel: cancel, done: make(chan error, 1)}
	go func() { r.done <- s.Run(ctx, r.sets) }() // exits when Stop cancels ctx
	t.Cleanup(r.Stop)
	return r
}

// Stop stops the strategy. The test fails if the strategy returns an error other than
// context.Canceled.
func (r *Running) Stop() {
	if r.done == nil {
		return
	}
	r.cancel()
	for {
		select {
		case <-r.sets:
		case err := <-r.done:
			if err != context.Canceled {
				r.t.Errorf("the strategy ended with %v", err)
			}
			r.done = nil
			return
		}
	}
}

const waitTimeout = 5 * time.Minute

// Next returns the next set. The test fails if none arrives in time.
func (r *Running) Next() strategy.Set {
	r.t.Helper()
	select {
	case set := <-r.sets:
		return set
	case err := <-r.done:
		r.done = nil
		r.t.Fatalf("the strategy ended with %v", err)
	case <-time.After(waitTimeout):
		r.t.Fatalf("no set within %v", waitTimeout)
	}
	return strategy.Set{}
}

// Text returns the next set as text; see the function Text.
func (r *Running) Text() string {
	r.t.Helper()
	return Text(r.Next())
}

// Until waits for a set whose text equals want. The test fails if none arrives in time.
func (r *Running) Until(want string) {
	r.t.Helper()
	got := ""
	for begin := time.Now(); time.Since(begin) < waitTimeout; {
		if got = r.Text(); got == want {
			return
		}
	}
	r.t.Fatalf("no set %q, the last was %q", want, got)
}

// Text formats a set as in "a@h b@h=10.0.0.1:9100". An unreachable host follows as "?@host", and the error of a
// partial set in parentheses.
func Text(set strategy.Set) string {
	words := make([]string, 0, len(set.Nodes)+1)
	for _, n := range set.Nodes {
		word := n.Name
		if n.Address != "" {
			word += "=" + n.Address
		}
		words = append(words, word)
	}
	for _, h := range set.Unreachable {
		words = append(words, "?@"+h.Name)
	}
	if set.Partial != nil {
		words = append(words, "("+set.Partial.Error()+")")
	}
	return strings.Join(words, " ")
}
