// Package output prints the results of commands in the format that the user has chosen.
//
// A View describes how values of one type look in tables and as text. Its methods write to a Printer: View.List prints a
// whole list, View.One prints a single value, and View.Stream prints values as they arrive.
//
// The JSON is stable, so scripts can depend on it. Every object has a "v" field with the [Version]. A list is an object
// {"v":1,"kind":"...","items":[...]}. With NDJSON, and in a Stream, each value is an object on its own line. YAML and
// Erlang terms have the same structure as the JSON.
package output

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"syscall"
	"unicode"

	"gonode/internal/util/syserr"
)

// Format is an output format.
type Format string

// The output formats.
const (
	Table  Format = "table"  // for people: a table or lines of text
	Wide   Format = "wide"   // like Table, with more columns or details
	JSON   Format = "json"   // one line
	NDJSON Format = "ndjson" // like JSON, but with a line for each item of a list
	YAML   Format = "yaml"   // one document for each value
	Name   Format = "name"   // only the names, one on each line
	Erl    Format = "erl"    // Erlang terms that file:consult/1 can read
)

// Formats returns the names of all formats. The first one is the default.
func Formats() []string {
	return []string{string(Table), string(Wide), string(JSON), string(NDJSON), string(YAML), string(Name), string(Erl)}
}

// Printer specifies where to print, and in which format.
type Printer struct {
	W        io.Writer
	Format   Format // Table if empty
	Color    bool
	Terminal bool // W is a terminal, so tables may omit empty columns without breaking scripts
}

// Text reports whether the format is meant for people rather than programs.
func (p Printer) Text() bool { return p.Format == "" || p.Format == Table || p.Format == Wide }

// IsClosedPipe reports whether err means that the reader of the output, such as head, has exited. A broken network
// connection doesn't count.
func IsClosedPipe(err error) bool {
	file, ok := errors.AsType[*fs.PathError](err)
	return ok && syserr.Is(file, syscall.EPIPE)
}

// IgnoringClosedPipe returns a Printer that discards the output once its reader has exited. It is for commands whose exit
// code is the result of a check.
func (p Printer) IgnoringClosedPipe() Printer {
	p.W = optionalWriter{p.W}
	return p
}

// optionalWriter is a writer that may have no reader.
type optionalWriter struct{ w io.Writer }

func (o optionalWriter) Write(data []byte) (int, error) {
	n, err := o.w.Write(data)
	if IsClosedPipe(err) {
		return len(data), nil
	}
	return n, err
}

// Style is an escape sequence that sets the color or weight of text on a terminal.
type Style string

// The styles.
const (
	Plain  Style = ""
	Strong Style = "\x1b[1m"
	Faint  Style = "\x1b[2m"
	Good   Style = "\x1b[32m"
	Warn   Style = "\x1b[33m"
	Bad    Style = "\x1b[31m"
)

// Paint applies a style to text. It returns text unchanged if colors are off.
func (p Printer) Paint(s Style, text string) string {
	if !p.Color || s == Plain || text == "" {
		return text
	}
	return string(s) + text + "\x1b[0m"
}

// Text prints text that comes from a remote node, line by line. Control characters are replaced.
func Text(p Printer, text string) error {
	var b strings.Builder
	for line := range strings.Lines(text) {
		b.WriteString(printable(strings.TrimSuffix(line, "\n")) + "\n")
	}
	return Write(p.W, b.String())
}

// printable replaces control characters, which a remote node could use to manipulate the terminal.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '\ufffd'
		}
		return r
	}, s)
}

// Write writes a command's output to w as it is.
func Write(w io.Writer, text string) error {
	if _, err := io.WriteString(w, text); err != nil {
		return fmt.Errorf("write the output: %w", err)
	}
	return nil
}
