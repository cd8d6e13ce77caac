package cli

import (
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"gonode/internal/cli/output"
)

// TerminalFormat is the default log format on a terminal. It shows a short time, the level, the message and the
// attributes, followed by any hint on a separate line.
const TerminalFormat = "terminal"

// TerminalTime formats the time at the start of a line in TerminalFormat.
func TerminalTime(p output.Printer, t time.Time) string {
	return p.Paint(output.Faint, t.Format(time.TimeOnly))
}

// routineDetails lists, for each message, the attributes that a terminal shows only at the debug level.
var routineDetails = map[string][]string{
	"node started": {"creation", "visible", "program", "version"},
	"node up":      {"inbound", "address"},
	"started epmd": {"command"},
}

func newTerminalHandler(w io.Writer, level slog.Leveler, color bool) slog.Handler {
	p := output.Printer{Color: color}
	return newLineHandler(w, level, func(r *slog.Record) (before, after string) {
		hint := simplify(r, level.Level() <= slog.LevelDebug)
		style := output.Faint
		switch {
		case r.Level >= slog.LevelError:
			style = output.Bad
		case r.Level >= slog.LevelWarn:
			style = output.Warn
		}
		before = TerminalTime(p, r.Time) + " " + p.Paint(style, r.Level.String()) + " " + indented(r.Message)
		if hint != "" {
			after = "\n  hint: " + indented(hint)
		}
		return before, after
	})
}

// simplify strips r of the attributes that aren't shown on a terminal. It also removes the "hint" attribute and returns
// its value.
func simplify(r *slog.Record, keepDetails bool) (hint string) {
	var attrs []slog.Attr
	r.Attrs(func(a slog.Attr) bool {
		switch {
		case a.Key == "hint":
			hint = a.Value.Resolve().String()
		case !keepDetails && isRoutine(r.Message, a):
		case a.Key == "peer" && len(attrs) > 0 && attrs[len(attrs)-1].String() == "node="+a.Value.String():
			attrs[len(attrs)-1] = a // node and peer have the same value, so keep only peer
		default:
			attrs = append(attrs, a)
		}
		return true
	})
	*r = slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.AddAttrs(attrs...)
	return hint
}

// isRoutine reports whether an attribute of a message is one of its routineDetails, or only says that a node isn't hidden.
func isRoutine(message string, a slog.Attr) bool {
	details, ok := routineDetails[message]
	if !ok {
		return false
	}
	return slices.Contains(details, a.Key) || a.Equal(slog.Bool("hidden", false))
}

// indented indents all but the first line of text. It also replaces control characters, because the text may come from
// another node.
func indented(text string) string {
	var b strings.Builder
	_ = output.Text(output.Printer{W: &b}, strings.ReplaceAll(text, "\t", "    ")) // writing to a Builder can't fail
	return strings.ReplaceAll(strings.TrimSuffix(b.String(), "\n"), "\n", "\n  ")
}
