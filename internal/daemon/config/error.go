package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Origin identifies where a value was set: in a file, an environment variable or a flag. The zero Origin means that the
// value is the default.
type Origin struct {
	File         string // the path as given
	Line, Column int    // 1-based; 0 means the whole file
	Name         string // the variable, or the flag including its dashes; if set, File is empty
}

// String returns "gonode.yaml:3:7", "GONODE_LISTEN", "--listen" or "default".
func (o Origin) String() string {
	switch {
	case o.Name != "":
		return o.Name
	case o.File == "":
		return "default"
	case o.Line == 0:
		return o.File
	}
	return fmt.Sprintf("%s:%d:%d", o.File, o.Line, o.Column)
}

// isBeside reports whether neither origin overrides the other: they are in the same file, or both are flags or variables.
func (o Origin) isBeside(other Origin) bool {
	return o.File == other.File && strings.HasPrefix(o.Name, "--") == strings.HasPrefix(other.Name, "--")
}

// precedes reports whether o is on an earlier line of the same file as other.
func (o Origin) precedes(other Origin) bool { return o.File == other.File && o.Line < other.Line }

// Error describes one problem in a configuration.
type Error struct {
	Origin  Origin
	Key     string // such as "topologies.main.interval"; empty if the problem isn't about a key's value
	Problem string // the problem and its remedy, such as "has no value: give one, or remove the key"; no secrets
	Err     error  // the cause; may be nil
}

// Error implements error. If the value came from a variable or flag, the message names the variable or flag instead of
// the key.
func (e *Error) Error() string {
	text := e.Problem
	if subject := cmp.Or(e.Origin.Name, e.Key); subject != "" {
		text = subject + separator(text) + text
	}
	if e.Origin.File != "" {
		text = e.Origin.String() + ": " + text
	}
	return text
}

// separator returns the text to put between a name and a problem: a space if the problem starts with a verb such as "is", and
// a colon otherwise.
func separator(problem string) string {
	verb, _, _ := strings.Cut(problem, " ")
	if slices.Contains([]string{"is", "has", "needs"}, verb) {
		return " "
	}
	return ": "
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Errors lists the problems in a configuration, in the order in which they appear in the file.
type Errors []*Error

func (e *Errors) add(at Origin, key, problem string) {
	*e = append(*e, &Error{Origin: at, Key: key, Problem: problem})
}

// Error implements error. It joins the messages with newlines.
func (e Errors) Error() string { return fmt.Sprint(errors.Join(e.Unwrap()...)) }

// Unwrap returns the individual errors.
func (e Errors) Unwrap() []error {
	all := make([]error, len(e))
	for i, err := range e {
		all[i] = err
	}
	return all
}

// err returns e sorted by position and without duplicates, or nil if e is empty.
func (e Errors) err() error {
	if len(e) == 0 {
		return nil
	}
	sorted := slices.Clone(e)
	slices.SortStableFunc(sorted, func(a, b *Error) int {
		return cmp.Or(cmp.Compare(a.Origin.File, b.Origin.File), cmp.Compare(a.Origin.Line, b.Origin.Line),
			cmp.Compare(a.Origin.Column, b.Origin.Column))
	})
	return slices.CompactFunc(sorted, func(a, b *Error) bool { return a.Error() == b.Error() })
}
