package peers

import (
	"context"
	"errors"
	"maps"
	"slices"

	"gonode/dist/handshake"
)

// Handshakes returns the counts of inbound and outbound handshakes by result. evicted counts the inbound handshakes that
// were aborted because of Config.MaxHandshakes, and pending counts those in progress.
func (ps *Peers) Handshakes() (in, out map[string]uint64, evicted uint64, pending int) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return maps.Clone(ps.in), maps.Clone(ps.out), ps.evicted, len(ps.pending)
}

// count records the result of a handshake in handshakes, which is ps.in or ps.out.
func (ps *Peers) count(handshakes map[string]uint64, err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	handshakes[result(err)]++
}

func noResults() map[string]uint64 {
	return map[string]uint64{
		"ok": 0, "yielded": 0, "cookie": 0, "flags": 0, "refused": 0, "tls": 0, "malformed": 0, "timeout": 0, "closed": 0,
	}
}

// result returns the label for the result of a handshake.
func result(err error) string {
	is := func(kinds ...error) bool {
		return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
	}
	switch {
	case err == nil:
		return "ok"
	case is(handshake.ErrNok, handshake.ErrAlive, handshake.ErrBusy, context.Canceled):
		return "yielded"
	case is(handshake.ErrCookie):
		return "cookie"
	case is(handshake.ErrFlags, handshake.ErrOldVersion):
		return "flags"
	case is(handshake.ErrNotAllowed, handshake.ErrName):
		return "refused"
	case is(handshake.ErrTLS, handshake.ErrCertificate):
		return "tls"
	case is(handshake.ErrMalformed):
		return "malformed"
	case is(handshake.ErrTimeout, context.DeadlineExceeded):
		return "timeout"
	}
	return "closed"
}
