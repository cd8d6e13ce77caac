// Package erlerr has the errors that stand for the exit of an Erlang process, or for an exception in an Erlang function. Package
// [gonode/node] returns them, and offers them under the same names, so that a program needn't import this package.
package erlerr

import (
	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node/internal/exception"
)

// ExitReason is the exit reason of a process, as a Go error. The reasons normal and shutdown are not represented by an
// ExitReason, but by [gonode/node.ExitNormal] and [gonode/node.ExitShutdown].
//
// A Go process or exported function that returns an *ExitReason exits with its Term as the reason.
type ExitReason struct {
	Term any // the reason as an Erlang term
}

// Error returns the term in Erlang syntax, truncated after a few hundred characters. If the process exited with an
// Elixir exception, Error formats it as Elixir does.
func (r *ExitReason) Error() string {
	if t, ok := r.Term.(etf.Tuple); ok && len(t) == 2 {
		if e, ok := exception.ElixirOf(t[0]); ok { // {Exception, Stack}
			return e.String()
		}
	}
	return etf.FormatLimit(r.Term, exception.MaxText)
}

// MarshalETF implements etf.Marshaler. When an ExitReason is sent as a reply, it is encoded as {error, Term}.
func (r *ExitReason) MarshalETF() (any, error) { return (&etf.Error{Reason: r.Term}).MarshalETF() }

// Is lets the reason noproc match [gonode/node.ErrNoProcess], noconnection match [gonode/node.ErrNoConnection], and kill and
// killed match [gonode/node.ExitKilled]. Other reasons match an ExitReason with an equal term.
func (r *ExitReason) Is(target error) bool {
	// An Unwrap method wouldn't do, because Ergo unwraps exit reasons and would lose the term.
	switch r.Term {
	case etf.Atom("noproc"):
		return target == gen.ErrProcessUnknown
	case etf.Atom("noconnection"):
		return target == gen.ErrNoConnection
	case etf.Atom("kill"), etf.Atom("killed"):
		return target == gen.TerminateReasonKill
	}
	other, ok := target.(*ExitReason)
	return ok && other != nil && etf.Equal(r.Term, other.Term)
}
