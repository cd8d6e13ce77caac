package erlerr

import (
	"errors"
	"fmt"

	"gonode/etf"
	"gonode/node/internal/exception"
)

// The classes of exceptions.
const (
	ClassError etf.Atom = "error"
	ClassExit  etf.Atom = "exit"
	ClassThrow etf.Atom = "throw"
)

// Exception is an exception that a function has raised, usually on another node.
type Exception struct {
	Class  etf.Atom // ClassError, ClassExit or ClassThrow
	Reason any
	Stack  etf.List // [{Module, Function, ArityOrArgs, Location}], innermost call first; may be empty

	// Nested is set if the error was raised further down the stack, and not by the called function itself.
	Nested bool `json:"-"`

	// Banner is what Elixir prints for the exception. It is set only if the other node has to compute the message, which
	// takes a second call.
	Banner string `json:"-"`
}

// Error returns the class and the reason. An Elixir exception is formatted as in Elixir, for example "(ArgumentError)
// no such user".
func (e *Exception) Error() string {
	x, isElixir := exception.ElixirOf(e.Reason)
	switch {
	case isElixir && e.Banner != "":
		return e.Banner
	case isElixir:
		return x.String()
	}
	if function, ok := e.undefinedFunction(); ok {
		return "exception error: undefined function " + function
	}
	text := fmt.Sprintf("exception %s: %s", string(e.Class), etf.FormatLimit(e.Reason, exception.MaxText))
	if e.Banner != "" {
		text += ": " + e.Banner
	}
	return text
}

// undefinedFunction returns the function that an undef error is about, as Module:Function/Arity.
func (e *Exception) undefinedFunction() (string, bool) {
	if e.Class != ClassError || e.Reason != etf.Atom("undef") || len(e.Stack) == 0 {
		return "", false
	}
	top, ok := exception.FunctionOf(e.Stack[0])
	return top.String(), ok
}

// Is matches [ErrUndef] if the called function doesn't exist, and [ErrPanic] if it has panicked.
func (e *Exception) Is(target error) bool {
	if e.Class != ClassError {
		return false
	}
	switch target {
	case ErrUndef:
		return e.Reason == etf.Atom("undef") && !e.Nested
	case ErrPanic:
		reason, _ := e.Reason.(etf.Tuple)
		return len(reason) == 2 && reason[0] == etf.Atom("panic")
	}
	return false
}

// ErrUndef means that a function doesn't exist on the node where it was called.
var ErrUndef = errors.New("undefined function")

// ErrPanic means that a Go function has panicked, here or on another node.
var ErrPanic = errors.New("panic")
