package process

import (
	"errors"
	"reflect"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node/erlerr"
)

// ReasonError converts an exit reason from another node to an error. If term already is an error, it is returned
// unchanged.
func ReasonError(term any) error {
	if err, ok := term.(error); ok {
		return err
	}
	switch term {
	case gen.Atom("normal"):
		return gen.TerminateReasonNormal
	case gen.Atom("shutdown"):
		return gen.TerminateReasonShutdown
	}
	return &erlerr.ExitReason{Term: term}
}

// ReasonTerm converts the error that a process exited with to an exit reason. An *ExitReason becomes its term. Errors
// without an equivalent in Erlang become {error, <<"text">>}.
func ReasonTerm(err error) any {
	if r, ok := errors.AsType[*erlerr.ExitReason](err); ok {
		return r.Term
	}
	if r, ok := errors.AsType[*etf.Error](err); ok {
		return r.Reason
	}
	for _, known := range []struct {
		err  error
		atom gen.Atom
	}{
		{nil, "normal"},
		{gen.TerminateReasonNormal, "normal"},
		{gen.TerminateReasonShutdown, "shutdown"},
		{gen.TerminateReasonKill, "killed"},
		{gen.ErrNoConnection, "noconnection"},
		{gen.ErrProcessUnknown, "noproc"},
		{gen.ErrProcessTerminated, "noproc"},
	} {
		if errors.Is(err, known.err) {
			return known.atom
		}
	}
	return etf.Tuple{gen.Atom("error"), []byte(err.Error())}
}

// ErrorReply converts the error of a Go function to the reply for its caller. The reply is usually {error, Reason}, but it
// is {error, {Reason, Text}} if the error comes from a call that the function made to another process. Returning a nil
// pointer as an error is a common mistake; ErrorReply wraps such an error so that it isn't encoded as nil.
func ErrorReply(err error) error {
	if v := reflect.ValueOf(err); v.Kind() == reflect.Pointer && v.IsNil() {
		return nilPointer{err}
	}
	if reason := downstreamReason(err); reason != nil {
		return &etf.Error{Reason: etf.Tuple{reason, []byte(err.Error())}}
	}
	return err
}

// downstreamReason returns the reason if err wraps the failure of a call to another process, and otherwise nil. Passing
// such a reason on unchanged would mislead our own caller: noproc would suggest that our service doesn't exist, and
// overloaded that our function hasn't run.
func downstreamReason(err error) any {
	if r, ok := errors.AsType[*erlerr.ExitReason](err); ok && err != error(r) {
		return r.Term
	}
	if _, direct := err.(*etf.Error); !direct && errors.Is(err, Overloaded) {
		return Overloaded.Reason
	}
	return nil
}

// nilPointer wraps an error that is a nil pointer, so that it is encoded as its error message instead of as nil.
type nilPointer struct{ error }

// NoConnection is the reason with which links and monitors fire if the connection closes or cannot be established.
var NoConnection = ReasonError(gen.Atom("noconnection"))
