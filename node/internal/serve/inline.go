package serve

import (
	"errors"

	"gonode/dist"
)

// maxInlineRequest is the size in bytes above which a call never runs in the receive loop. Decoding a larger request
// could use up most of the millisecond that an inline function is allowed.
const maxInlineRequest = 64 << 10

// newBackoff returns the Backoff for a function, or nil if it isn't inline.
func newBackoff(inline bool) *dist.Backoff {
	if !inline {
		return nil
	}
	return new(dist.Backoff)
}

// setInline decides whether the function runs inline. If all is true, the whole service has the Inline option.
func (m *method) setInline(all bool) error {
	if !m.usesStream() {
		m.backoff = newBackoff(m.Inline || all)
		return nil
	}
	if m.Inline {
		return errors.New(m.name + ": a function that takes or returns a stream can't be Inline, because it waits for its caller")
	}
	return nil
}

// startInline arranges for a call that has just arrived to run in the receive loop of its connection. It returns false if
// the call needs an ordinary worker. It must run on the goroutine that received the call.
func (s *serviceProcess) startInline(t *task) bool {
	if t.call == nil || t.call.IsLocal() || t.size > maxInlineRequest {
		return false
	}
	backoff := s.backoff
	if t.method != nil {
		backoff = t.method.backoff
	}
	if backoff == nil {
		return false
	}
	t.inline = true
	t.call.Conn.Inline(backoff, func() { s.work(t) })
	return true
}
