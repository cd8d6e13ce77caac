// Package retry records in an error whether its request is safe to repeat; see node.SafeToRetry.
//
// Errors travel: a function returns the error of a call that it has made, and a middleware that of its last attempt. So the
// outermost verdict decides, and code that may have had an effect must overrule the verdict of an error that it passes on.
package retry

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync/atomic"
)

// safe and unsafe are the two verdicts. They leave the text of an error unchanged.
type (
	safe   struct{ error }
	unsafe struct{ error }
)

func (e *safe) Unwrap() error   { return e.error }
func (e *unsafe) Unwrap() error { return e.error }

// Safe marks err as the error of a request that has not run, and never will. It returns nil if err is nil.
func Safe(err error) error {
	if err == nil {
		return nil
	}
	return &safe{err}
}

// Unsafe marks err as the error of a request that may have run. It returns nil if err is nil.
func Unsafe(err error) error {
	if err == nil {
		return nil
	}
	return &unsafe{err}
}

// Revoke is like Unsafe, but returns err itself if IsSafe is already false for it.
func Revoke(err error) error {
	if IsSafe(err) {
		return Unsafe(err)
	}
	return err
}

// IsSafe reports whether the outermost verdict in err is Safe. If err joins several errors, that must hold for each of them.
func IsSafe(err error) bool {
	if isNilPointer(err) {
		return false
	}
	switch err := err.(type) {
	case *safe:
		return true
	case *unsafe:
		return false
	case interface{ Unwrap() error }:
		return IsSafe(err.Unwrap())
	case interface{ Unwrap() []error }:
		all := err.Unwrap()
		return len(all) > 0 && !slices.ContainsFunc(all, func(one error) bool { return !IsSafe(one) })
	}
	return false
}

// isNilPointer reports whether a function has returned a nil pointer as an error, whose Unwrap method may panic.
func isNilPointer(err error) bool {
	v := reflect.ValueOf(err)
	return v.Kind() == reflect.Pointer && v.IsNil()
}

// An Operation is code that may make any number of requests, such as a middleware. It is safe to repeat if none of them can
// have run. Its methods are safe for concurrent use.
type Operation struct{ mayHaveRun atomic.Bool }

type operationKey struct{}

// Begin starts an operation. Requests that use the returned context belong to it; see Note.
func Begin(ctx context.Context) (context.Context, *Operation) {
	op := new(Operation)
	return context.WithValue(ctx, operationKey{}, op), op
}

// Note records the result of a request in the operation that ctx belongs to, if any.
func Note(ctx context.Context, result error) {
	if op, ok := ctx.Value(operationKey{}).(*Operation); ok {
		op.Note(result)
	}
}

// Note records the result of one of the operation's requests. A nil result means that the request has run.
func (op *Operation) Note(result error) {
	if !IsSafe(result) {
		op.mayHaveRun.Store(true)
	}
}

// End adds the operation's verdict to its error, which may be nil.
func (op *Operation) End(err error) error {
	if op.mayHaveRun.Load() {
		return Unsafe(err)
	}
	if _, ok := errors.AsType[*unsafe](err); ok && !IsSafe(err) { // from a request that has used another context
		return Unsafe(err)
	}
	return Safe(err)
}
