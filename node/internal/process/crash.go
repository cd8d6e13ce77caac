package process

import (
	"errors"
	"fmt"
	"strings"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/util/safe"
	"gonode/node/erlerr"
)

// Crash is the error for user code that has panicked or called runtime.Goexit.
type Crash struct {
	*erlerr.Exception             // what the caller receives
	Fault             *safe.Fault // the details for the log
}

// Unwrap returns the Exception.
func (c *Crash) Unwrap() error { return c.Exception }

// ExitReason returns the exit reason of a process that has crashed.
func (c *Crash) ExitReason() any { return etf.Tuple{c.Reason, c.Stack} }

// LogCrash logs a Crash. where describes the code that crashed.
func (t *Table) LogCrash(where string, c *Crash) { c.Fault.Log(t.cfg.Logger, where) }

// Contain calls f, which runs user code, and passes its error to done. All user code runs in Contain or in safe.Run,
// including the methods that encode and decode user types.
//
// As with safe.Do, done is always called. It gets a *Crash if f panics or calls runtime.Goexit, and also if f's error
// wraps a *Crash or has a method that panics. After runtime.Goexit, the goroutine exits when done returns.
func Contain(f func() error, done func(error)) {
	safe.Do(func() error {
		err := f()
		if err == nil {
			return nil
		}
		// Unwrap inside safe.Do, because Unwrap methods are user code.
		if crash, ok := errors.AsType[*Crash](err); ok {
			return crash
		}
		// Call Error here, where a panic is recovered, because err may be a typed nil pointer.
		_ = err.Error()
		return err
	}, func(err error) { done(Crashed(err)) })
}

// Recover calls f and returns its error, or a *Crash if it panics.
func Recover(f func() error) error { return Crashed(safe.Recover(f)) }

// Crashed converts a *safe.Fault to a *Crash. It returns other errors unchanged.
func Crashed(err error) error {
	fault, ok := err.(*safe.Fault)
	if !ok {
		return err
	}
	stack := etf.List{}
	for _, f := range fault.Stack {
		if strings.HasPrefix(f.Function, "reflect.") { // the remaining frames are not user code
			break
		}
		stack = append(stack, etf.Tuple{gen.Atom("go"), gen.Atom(truncateAtom(f.Function)), int64(0), etf.List{
			etf.Tuple{gen.Atom("file"), []byte(f.File)}, etf.Tuple{gen.Atom("line"), int64(f.Line)},
		}})
	}
	reason := etf.Tuple{gen.Atom("panic"), []byte(fmt.Sprint(fault.Value))}
	return &Crash{&erlerr.Exception{Class: erlerr.ClassError, Reason: reason, Stack: stack}, fault}
}

// truncateAtom truncates a function name to the maximum length of an atom.
func truncateAtom(s string) string { return s[:min(len(s), 255)] }

// Unencodable returns the exception to raise if err means that a value can't be encoded, either because one of its
// methods crashed or because it has no representation as a term. For other errors, it returns nil.
func Unencodable(err error) *erlerr.Exception {
	if crash, ok := err.(*Crash); ok {
		return crash.Exception
	}
	if !IsUnsendable(err) {
		return nil
	}
	reason := etf.Tuple{gen.Atom("bad_return_value"), errorText(err)}
	return &erlerr.Exception{Class: erlerr.ClassError, Reason: reason, Stack: etf.List{}}
}

// IsUnsendable reports whether err means that a term can't be encoded.
func IsUnsendable(err error) bool {
	_, ok := errors.AsType[*etf.ValueError](err)
	return ok
}

// errorText returns the message to send in place of a value that can't be encoded.
func errorText(err error) string {
	if e, ok := errors.AsType[*etf.ValueError](err); ok { // leave out the prefix that names the receiver's node
		err = e
	}
	text := err.Error()
	return text[:min(len(text), maxErrorText)]
}

// maxErrorText limits the length of error messages sent to other nodes, in bytes.
const maxErrorText = 1000
