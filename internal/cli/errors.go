package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/internal/util/syserr"
	"gonode/node"
)

// The exit codes of all commands. ExitHelp describes them to users.
const (
	ExitOK          = 0
	ExitFailure     = 1 // any other failure
	ExitUsage       = 2 // invalid flag, variable or argument; nothing was done
	ExitUnreachable = 3 // no such host, no epmd, no such node, or nothing is listening
	ExitRefused     = 4 // wrong cookie, missing distribution flags, not allowed, or the name is taken
	ExitTimeout     = 5
	ExitCondition   = 6 // the condition was not met in time
	ExitException   = 7 // the called function raised an exception
)

// ExitHelp is the help topic on exit codes.
const ExitHelp = `Exit codes:
  0  success
  1  any other failure
  2  invalid flag, variable or argument
  3  unreachable: no such host, no epmd, no such node, or nothing is listening
  4  refused: wrong cookie, incompatible node, not allowed, or the name is taken
  5  timeout
  6  the condition was not met: wait, watch --until, call --expect
  7  the function raised an exception
`

// UsageError is an invalid flag, variable or argument.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }
func (e *UsageError) Unwrap() error { return e.Err }

// Usagef returns a *UsageError.
func Usagef(format string, args ...any) error { return &UsageError{Err: fmt.Errorf(format, args...)} }

// ReportedError is an error that was already printed. It only sets the exit code.
type ReportedError struct{ Err error }

func (e *ReportedError) Error() string { return e.Err.Error() }
func (e *ReportedError) Unwrap() error { return e.Err }

// hinted wraps an error with a remedy.
type hinted struct {
	error
	hint string
}

func (e *hinted) Unwrap() error { return e.error }

// WithHint adds a remedy to an error. The remedy is printed on a separate line.
func WithHint(err error, format string, args ...any) error {
	return &hinted{err, fmt.Sprintf(format, args...)}
}

// hintOf returns the remedy that was added with WithHint, or "".
func hintOf(err error) string {
	if e, ok := errors.AsType[*hinted](err); ok {
		return e.hint
	}
	return ""
}

// coded wraps an error with an explicit exit code.
type coded struct {
	error
	code int
}

func (e *coded) Unwrap() error { return e.error }

// WithCode sets the exit code for an error.
func WithCode(code int, err error) error { return &coded{err, code} }

// ExitCode returns the exit code for an error: the one set with WithCode, or else the code for its most specific cause.
func ExitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	if e, ok := errors.AsType[*coded](err); ok {
		return e.code
	}
	for _, class := range []func(error) int{usageCode, outcomeCode, epmdCode, distCode, connectCode, networkCode} {
		if code := class(err); code != ExitOK {
			return code
		}
	}
	return ExitFailure
}

// outcomeCode returns the exit code for a failed call or send to another node. Like the functions below, it returns
// ExitOK for errors of other kinds.
func outcomeCode(err error) int {
	if _, ok := errors.AsType[*node.Exception](err); ok {
		return ExitException
	}
	if errors.Is(err, gen.ErrNoConnection) {
		return ExitUnreachable
	}
	return ExitOK
}

// usageCode returns the exit code for invalid input.
func usageCode(err error) int {
	if _, ok := errors.AsType[*UsageError](err); ok {
		return ExitUsage
	}
	if _, ok := errors.AsType[dist.NameError](err); ok {
		return ExitUsage
	}
	return ExitOK
}

// epmdCode returns the exit code for epmd errors.
func epmdCode(err error) int {
	e, ok := errors.AsType[*epmd.Error](err)
	if !ok {
		return ExitOK
	}
	switch e.Reason {
	case epmd.ReasonUnreachable, epmd.ReasonResolve, epmd.ReasonNoServer, epmd.ReasonNotFound, epmd.ReasonClosed:
		return ExitUnreachable
	case epmd.ReasonTaken, epmd.ReasonRefused:
		return ExitRefused
	case epmd.ReasonTimeout:
		return ExitTimeout
	case epmd.ReasonCanceled:
		return ExitOK // leave the decision to the functions that ExitCode tries next
	}
	return ExitFailure
}

// distCode returns the exit code for failed handshakes.
func distCode(err error) int {
	if errors.Is(err, handshake.ErrTimeout) {
		return ExitTimeout
	}
	refusals := []error{
		handshake.ErrCookie, handshake.ErrFlags, handshake.ErrNotAllowed, handshake.ErrNok, handshake.ErrAlive, handshake.ErrName,
		handshake.ErrHangup, handshake.ErrOldVersion, handshake.ErrTLS, handshake.ErrCertificate, handshake.ErrBusy,
	}
	if slices.ContainsFunc(refusals, func(kind error) bool { return errors.Is(err, kind) }) {
		return ExitRefused
	}
	return ExitOK
}

// connectCode returns the exit code for a failed connection attempt, based on the stage at which it failed.
func connectCode(err error) int {
	e, ok := errors.AsType[*node.ConnectError](err)
	if !ok || isTimeout(err) {
		return ExitOK
	}
	switch e.Stage {
	case node.StageName:
		return ExitUsage
	case node.StageAddress, node.StageConnect:
		return ExitUnreachable
	}
	return ExitOK
}

// networkCode returns the exit code for other context and socket errors.
func networkCode(err error) int {
	_, noHost := errors.AsType[*net.DNSError](err)
	switch {
	case isTimeout(err):
		return ExitTimeout
	case noHost, syserr.Is(err, syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ENETUNREACH):
		return ExitUnreachable
	}
	return ExitOK
}

func isTimeout(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout()
}

// ErrInterrupted is returned by commands that were interrupted before they finished.
var ErrInterrupted = errors.New("interrupted")
