package etf

import "fmt"

// DecodeError reports data that is not a valid term, or is a kind of term that nodes do not exchange.
type DecodeError struct {
	Offset int    // position of the error in the data
	What   string // description
}

// Error implements error.
func (e *DecodeError) Error() string {
	return fmt.Sprintf("etf: invalid term at byte %d: %s", e.Offset, e.What)
}

// ValueError reports a Go value that cannot be encoded, or a valid term that cannot be stored in the target Go type.
type ValueError struct {
	Path string // the part of the value that failed, such as users[3].age; empty for the value itself
	What string // description
	Err  error  // the cause, such as the error from a Marshaler or Unmarshaler; may be nil
}

// Error implements error.
func (e *ValueError) Error() string {
	s := e.What
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	if e.Path == "" {
		return "etf: " + s
	}
	return "etf: " + e.Path + ": " + s
}

// Unwrap returns Err.
func (e *ValueError) Unwrap() error { return e.Err }

func valueErrorf(format string, args ...any) *ValueError {
	return &ValueError{What: fmt.Sprintf(format, args...)}
}

// in prepends a field name or an index to the path.
func (e *ValueError) in(name string) *ValueError {
	if len(e.Path) > 500 { // stop extending the path, since the value is probably cyclic
		return e
	}
	if e.Path != "" && e.Path[0] != '[' {
		name += "."
	}
	e.Path = name + e.Path
	return e
}

// index formats an index or a map key as a path segment.
func index(i any) string { return "[" + truncate(fmt.Sprint(i), 64) + "]" }

// Error represents the {error, Reason} result of an Erlang function, and is encoded as that tuple. Other Go errors
// are encoded as {error, Text}. Two Errors with equal reasons match under errors.Is, so callers can compare an error
// that they receive with one declared by a package.
type Error struct{ Reason any }

// maxErrorText limits the text of an Error, in bytes.
const maxErrorText = 500

// Error implements error. If the reason is an Ecto.Changeset, the text lists its errors; see also [FieldErrors].
func (e *Error) Error() string {
	if text, ok := e.Reason.([]byte); ok {
		return string(text[:min(len(text), maxErrorText)])
	}
	if isChangeset(e.Reason) {
		return changesetText(e.Reason)
	}
	return "error " + FormatLimit(e.Reason, maxErrorText)
}

// Is reports whether target is an *Error with an equal reason; see [Equal]. A reason of the form {Reason, Text}, such
// as {badarg, <<"no such item">>}, also matches its first element alone.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	if !ok || e == nil || other == nil {
		return false
	}
	if t, ok := e.Reason.(Tuple); ok && len(t) == 2 {
		if _, ok := t[1].([]byte); ok && Equal(t[0], other.Reason) {
			return true
		}
	}
	return Equal(e.Reason, other.Reason)
}

// MarshalETF implements Marshaler.
func (e *Error) MarshalETF() (any, error) { return Tuple{atomError, e.Reason}, nil }

// OK returns a target for [Unmarshal], [Convert] and remote calls that unwraps the result of an Erlang function. For
// {ok, Value}, Value is stored in the value that v points to, or discarded if v is nil. A bare ok leaves v unchanged.
// {error, Reason} and a bare error are returned as an *Error, and the {:error, step, value, changes} result of an
// Ecto.Multi is returned as a *StepError.
func OK(v any) any { return &okTarget{v} }

type okTarget struct{ value any }

func (t *okTarget) store(r *Reader) error {
	at := r.in.Offset()
	var tag any
	size, isTuple := r.tupleSize()
	if !isTuple || size > 0 {
		tag = r.Term()
	}
	switch {
	case r.in.Err() != nil:
		return nil
	case tag == atomOK && !isTuple:
		return nil
	case tag == atomOK && size == 2 && t.value == nil:
		r.Term()
		return nil
	case tag == atomOK && size == 2:
		return r.store(t.value)
	case tag == atomError && !isTuple:
		return &Error{Reason: tag}
	case tag == atomError && size == 2:
		return &Error{Reason: r.Term()}
	case tag == atomError && size == 4:
		step := r.Term()
		reason := r.Term()
		if changes, ok := r.Term().(Map); ok {
			return &StepError{Step: step, Err: &Error{Reason: reason}, Changes: changes}
		}
	}
	return valueErrorf("expected {ok, Value} or {error, Reason}, not %s", FormatLimit(r.reread(at), 80))
}
