package process

import (
	"errors"
	"fmt"
	"reflect"

	"ergo.services/ergo/gen"

	"gonode/etf"
)

// ExitReason is the exit reason of a process, as an Erlang term. Use errors.As to get it from an error. The reasons
// normal and shutdown are represented by gen.TerminateReasonNormal and gen.TerminateReasonShutdown instead. With
// errors.Is, noproc matches gen.ErrProcessUnknown, noconnection matches gen.ErrNoConnection, and kill and killed match
// gen.TerminateReasonKill. Other reasons match an ExitReason with an equal term.
//
// If a Go process exits with an ExitReason, other processes receive the term as its exit reason.
type ExitReason struct {
	Term any
}

// Error returns the term in Erlang syntax, truncated after a few hundred characters. If the process exited with an
// Elixir exception, Error formats it as Elixir does.
func (r *ExitReason) Error() string {
	if t, ok := r.Term.(etf.Tuple); ok && len(t) == 2 {
		if e, ok := elixirExceptionOf(t[0]); ok { // {Exception, Stack}
			return e.String()
		}
	}
	return etf.FormatLimit(r.Term, maxText)
}

// MarshalETF implements etf.Marshaler. When an ExitReason is sent as a reply, it is encoded as {error, Term}.
func (r *ExitReason) MarshalETF() (any, error) { return (&etf.Error{Reason: r.Term}).MarshalETF() }

// Is reports whether target is Ergo's error for the same reason. ExitReason has no Unwrap method, because Ergo unwraps
// exit reasons and would lose the term.
func (r *ExitReason) Is(target error) bool {
	switch r.Term {
	case gen.Atom("noproc"):
		return target == gen.ErrProcessUnknown
	case gen.Atom("noconnection"):
		return target == gen.ErrNoConnection
	case gen.Atom("kill"), gen.Atom("killed"):
		return target == gen.TerminateReasonKill
	}
	other, ok := target.(*ExitReason)
	return ok && other != nil && etf.Equal(r.Term, other.Term)
}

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
	return &ExitReason{Term: term}
}

// ReasonTerm converts the error that a process exited with to an exit reason. An *ExitReason becomes its term. Errors
// without an equivalent in Erlang become {error, <<"text">>}.
func ReasonTerm(err error) any {
	if r, ok := errors.AsType[*ExitReason](err); ok {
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
	if r, ok := errors.AsType[*ExitReason](err); ok && err != error(r) {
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

// Classes of exceptions.
const (
	ClassError gen.Atom = "error"
	ClassExit  gen.Atom = "exit"
	ClassThrow gen.Atom = "throw"
)

// Exception is an Erlang exception that a function has raised. Calls to functions on other nodes return it as an error;
// use errors.As to get it.
type Exception struct {
	Class  gen.Atom // ClassError, ClassExit or ClassThrow
	Reason any
	Stack  etf.List // [{Module, Function, ArityOrArgs, Location}], innermost call first; may be empty

	nested bool   // raised further down the stack, not by the called function itself
	cause  error  // the decoding error behind a badarg; see Badarg
	banner string // what Elixir prints for the exception, or empty; see Table.AddBanner
}

// Badarg returns the badarg exception of a Go function whose arguments could not be decoded because of cause.
func Badarg(stack etf.List, cause error) *Exception {
	return &Exception{Class: ClassError, Reason: gen.Atom("badarg"), Stack: stack, cause: cause}
}

// BadargCause returns the cause that was passed to Badarg, or nil for any other exception. It is not a method, because
// Exception is part of the public API.
func BadargCause(e *Exception) error { return e.cause }

// Error returns the class and the reason. An Elixir exception is formatted as in Elixir, for example "(ArgumentError)
// no such user".
func (e *Exception) Error() string {
	x, isElixir := elixirExceptionOf(e.Reason)
	switch {
	case isElixir && e.banner != "":
		return e.banner
	case isElixir:
		return x.String()
	}
	if function, ok := e.undefinedFunction(); ok {
		return "exception error: undefined function " + function
	}
	text := fmt.Sprintf("exception %s: %s", string(e.Class), etf.FormatLimit(e.Reason, maxText))
	if e.banner != "" {
		text += ": " + e.banner
	}
	return text
}

// undefinedFunction returns the function that an undef error is about, as Module:Function/Arity.
func (e *Exception) undefinedFunction() (string, bool) {
	if e.Class != ClassError || e.Reason != gen.Atom("undef") || len(e.Stack) == 0 {
		return "", false
	}
	top, ok := frameOf(e.Stack[0])
	return top.String(), ok
}

// maxText is the maximum length in bytes of a formatted term in an error message.
const maxText = 500

// Is matches ErrUndef if the called function doesn't exist, and ErrPanic if it has panicked.
func (e *Exception) Is(target error) bool {
	if e.Class != ClassError {
		return false
	}
	switch target {
	case ErrUndef:
		return e.Reason == gen.Atom("undef") && !e.nested
	case ErrPanic:
		reason, _ := e.Reason.(etf.Tuple)
		return len(reason) == 2 && reason[0] == gen.Atom("panic")
	}
	return false
}

// ErrUndef means that a function doesn't exist on the node where it was called.
var ErrUndef = errors.New("undefined function")

// ErrPanic means that a Go function has panicked, here or on another node.
var ErrPanic = errors.New("panic")
