// Package advice keeps the cause of an error apart from its remedy, so that commands and logs can show them separately.
package advice

import (
	"errors"
	"strings"
)

// An Adviser is an error that can separate its cause from its remedy. Its Error text contains both, and may add details
// that only programmers need.
type Adviser interface {
	error
	Advice() (cause, remedy string)
}

// Split returns the text of err without its remedy, and that remedy, which may be empty. The text keeps the context that
// the errors around an [Adviser] have added.
func Split(err error) (cause, remedy string) {
	inner, ok := errors.AsType[Adviser](err)
	if !ok {
		return err.Error(), ""
	}
	cause, remedy = inner.Advice()
	return WithCause(err.Error(), inner, cause), remedy
}

// WithCause returns the text of an error, with cause in place of the text of inner, which that error wraps. fmt.Errorf copies
// the inner text, so the context is only available as the text around it.
func WithCause(text string, inner error, cause string) string {
	return strings.Replace(text, inner.Error(), cause, 1)
}

// Add adds a remedy to err. If err already has one, that one comes first.
func Add(err error, remedy string) Adviser {
	cause, earlier := Split(err)
	return &advised{err: err, cause: cause, remedy: Join(earlier, remedy)}
}

// Join returns two remedies as one text. The first one may be empty.
func Join(first, second string) string {
	if first == "" {
		return second
	}
	return first + "; " + second
}

type advised struct {
	err           error
	cause, remedy string
}

func (e *advised) Error() string                  { return e.cause + " (" + e.remedy + ")" }
func (e *advised) Unwrap() error                  { return e.err }
func (e *advised) Advice() (cause, remedy string) { return e.cause, e.remedy }
