package cli

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"gonode/internal/cli/output"
)

// OutputFlags are the flags of commands that print data.
type OutputFlags struct{ Format, Color string }

// Add adds the flags to fs.
func (f *OutputFlags) Add(fs *pflag.FlagSet) {
	AddChoice(fs, &f.Format, Flag{
		Name:    "output",
		Short:   "o",
		Default: string(output.Table),
		Help:    "output format; see gonode help output",
	}, output.Formats()...)
	AddChoice(fs, &f.Color, Flag{
		Name:    "color",
		Default: "auto",
		Help:    "when to use colors; auto means on a terminal",
	}, "auto", "always", "never")
}

// OutputHelp is the help topic on output.
const OutputHelp = `Output formats (-o):
  table    text or a table; the default
  wide     the same with more details
  json     a JSON object on one line; lists are in its "items" field. Commands that keep running,
           such as gonode top, print one object for each sample or event
  ndjson   one JSON object for each item of a list
  yaml     the same data as YAML
  erl      the same data as Erlang terms, for file:consult/1
  name     only names, for xargs

  The "v" field is the format version. Adding fields doesn't change it.
`

// Printer returns a Printer for standard output, as configured by the flags.
func (f *OutputFlags) Printer(a *App) output.Printer {
	return output.Printer{W: a.Stdout, Format: output.Format(f.Format), Color: f.colored(a), Terminal: IsTerminal(a.Stdout)}
}

func (f *OutputFlags) colored(a *App) bool {
	if f.Color != "auto" {
		return f.Color == "always"
	}
	return a.hasColors(a.Stdout)
}

// hasColors reports whether the stream w is a terminal and the user hasn't disabled colors.
func (a *App) hasColors(w any) bool {
	if !IsTerminal(w) {
		return false
	}
	none, _ := a.LookupEnv("NO_COLOR")
	kind, _ := a.LookupEnv("TERM")
	return none == "" && kind != "dumb"
}

// IsTerminal reports whether the stream w is a terminal.
func IsTerminal(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// busyTime is the delay after which Busy prints its message.
const busyTime = time.Second

// Busy prints a message unless done is called within busyTime. Callers use it to explain what a slow command is waiting
// for.
func (a *App) Busy(format string, args ...any) (done func()) {
	text := fmt.Sprintf(format, args...)
	timer := time.AfterFunc(busyTime, func() { a.Notef("%s ...", text) })
	return func() { timer.Stop() }
}
