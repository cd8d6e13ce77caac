package etf

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
)

const moduleChangeset Atom = "Elixir.Ecto.Changeset"

// StepError represents the {:error, step, value, changes} result of a failed Ecto.Multi. It wraps an *Error whose
// Reason is the value, so errors.Is and [FieldErrors] work as they do for {:error, value}.
type StepError struct {
	Step    any    // the name of the operation that failed, usually an Atom
	Err     *Error // the error that the operation returned
	Changes Map    // the results of the earlier operations, which have been rolled back
}

// Error implements error.
func (e *StepError) Error() string { return "step " + FormatElixir(e.Step, 100) + ": " + e.Err.Error() }

// Unwrap returns e.Err.
func (e *StepError) Unwrap() error { return e.Err }

// FieldErrors returns the error messages of an Ecto.Changeset by field, such as "name": {"can't be blank"}. It
// returns nil unless err wraps an *Error whose reason is a changeset. Placeholders such as %{count} are replaced with
// their values. Fields of associations and embedded schemas are named by their path, such as "address.zip" or
// "variants[0].sku".
//
// The text of such an error lists the messages too, as in "invalid changeset: name can't be blank".
func FieldErrors(err error) map[string][]string {
	e, ok := errors.AsType[*Error](err)
	if !ok || e == nil || !isChangeset(e.Reason) {
		return nil
	}
	byField := make(map[string][]string)
	eachFieldError(e.Reason, "", maxChangesetDepth, func(field, message string) {
		byField[field] = append(byField[field], message)
	})
	return byField
}

// maxChangesetDepth limits the levels of nested changesets whose errors are reported.
const maxChangesetDepth = 32

func isChangeset(term any) bool {
	m, _ := term.(Map)
	return m.module() == moduleChangeset
}

// changesetText describes the errors of a changeset. It leaves out the data and the parameters, which may be secret.
func changesetText(changeset any) string {
	var text strings.Builder
	eachFieldError(changeset, "", maxChangesetDepth, func(field, message string) {
		if text.Len() <= maxErrorText {
			text.WriteString("; " + field + " " + message)
		}
	})
	if text.Len() == 0 {
		return "invalid changeset"
	}
	return truncate("invalid changeset:"+text.String()[1:], maxErrorText)
}

// eachFieldError calls f for the errors of a changeset, including those of changesets nested in its changes. It ignores
// other terms.
func eachFieldError(term any, prefix string, depth int, f func(field, message string)) {
	if !isChangeset(term) || depth == 0 {
		return
	}
	changeset := term.(Map)
	list, _ := changeset.atomKey("errors").(List)
	for _, e := range list {
		if pair, _ := e.(Tuple); len(pair) == 2 {
			f(prefix+displayText(pair[0]), errorMessage(pair[1]))
		}
	}
	changes, _ := changeset.atomKey("changes").(Map)
	for _, change := range changes {
		field := prefix + displayText(change.Key)
		eachFieldError(change.Value, field+".", depth-1, f)
		many, _ := change.Value.(List)
		for i, one := range many {
			if isChangeset(one) {
				eachFieldError(one, field+"["+strconv.Itoa(i)+"].", depth-1, f)
			}
		}
	}
}

var placeholder = regexp.MustCompile(`%\{\w+\}`)

// errorMessage returns the text of {message, options}.
func errorMessage(term any) string {
	pair, _ := term.(Tuple)
	if len(pair) != 2 {
		return displayText(term)
	}
	options, _ := pair[1].(List)
	return placeholder.ReplaceAllStringFunc(displayText(pair[0]), func(match string) string {
		key := Atom(strings.Trim(match, "%{}"))
		for _, o := range options {
			if option, _ := o.(Tuple); len(option) == 2 && option[0] == any(key) {
				return displayText(option[1])
			}
		}
		return match
	})
}

// displayText formats a term for use in a message. Strings, atoms, decimals and dates appear without quotes, and other
// terms appear as Elixir prints them. Long text is truncated.
func displayText(term any) string {
	if _, isList := term.(List); isList || isNull(term) { // a string would accept these, but they aren't text
		return FormatElixir(term, maxErrorText)
	}
	var text string
	if err := Convert(term, &text); err != nil {
		return FormatElixir(term, maxErrorText)
	}
	return strings.ToValidUTF8(text[:min(len(text), maxErrorText)], "")
}
