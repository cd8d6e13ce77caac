// Package exception reads the terms that make up an exception: the frames of its stack trace, and Elixir's exception structs.
package exception

import (
	"fmt"
	"strings"

	"gonode/etf"
)

// Elixir has the fields that all Elixir exceptions share.
type Elixir struct {
	Struct    etf.Atom `etf:"__struct__"`
	Exception bool     `etf:"__exception__"`
	Message   string   // empty if the module computes it from the other fields
	Others    etf.Map  `etf:",rest"`
}

// ElixirOf returns the Elixir exception that reason is, if it is one.
func ElixirOf(reason any) (e Elixir, ok bool) {
	fields, ok := reason.(etf.Map)
	if !ok {
		return e, false
	}
	if err := etf.Convert(fields, &e); err != nil || !e.Exception {
		return e, false
	}
	// Describe an invalid changeset ourselves, because Ecto's message includes its parameters, which may contain secrets.
	changeset, _ := e.Others.Get(etf.Atom("changeset"))
	if invalid := (&etf.Error{Reason: changeset}); e.Message == "" && etf.FieldErrors(invalid) != nil {
		e.Message = invalid.Error()
	}
	return e, true
}

// String formats the exception as Elixir does, for example "(ArgumentError) no such user".
func (e Elixir) String() string {
	message := e.Message
	if message == "" {
		message = etf.FormatElixir(e.Others, MaxText)
	}
	return fmt.Sprintf("(%s) %s", strings.TrimPrefix(string(e.Struct), "Elixir."), Truncate(message))
}

// MaxText is the maximum length in bytes of a formatted term in an error message.
const MaxText = 500

// Truncate shortens text to at most MaxText bytes.
func Truncate(text string) string { return strings.ToValidUTF8(text[:min(len(text), MaxText)], "") }
