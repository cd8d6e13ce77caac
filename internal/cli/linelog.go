package cli

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
)

// childFormat is the log format of a program whose parent forwards its log to Elixir's Logger. Each record is one line that
// consists of the byte 0x1E, the first letter of the level, the message and the attributes. A newline in the message is
// replaced with 0x1F. The parser is in internal/elixir/lib/gonode/output.ex.
const childFormat = "child"

// childEscapes replaces the bytes in a message that have a special meaning in childFormat.
var childEscapes = strings.NewReplacer("\n", "\x1f", "\x1e", " ", "\x1f", " ")

func newChildHandler(w io.Writer, level slog.Leveler) slog.Handler {
	return newLineHandler(w, level, func(r *slog.Record) (before, after string) {
		return "\x1e" + r.Level.String()[:1] + childEscapes.Replace(r.Message), ""
	})
}

// A layout function returns the text to print before and after the attributes of a record. It may change the attributes.
type layout func(*slog.Record) (before, after string)

// lineOutput is shared by a handler from newLineHandler and the handlers derived from it.
type lineOutput struct {
	layout layout
	w      io.Writer

	mu    sync.Mutex
	attrs bytes.Buffer
}

// newLineHandler returns a handler that writes attributes as slog.TextHandler does, and leaves the rest of the line to a layout.
func newLineHandler(w io.Writer, level slog.Leveler, l layout) slog.Handler {
	out := &lineOutput{layout: l, w: w}
	return &interceptor{slog.NewTextHandler(&out.attrs, &slog.HandlerOptions{Level: level}), out.write}
}

// write writes the line for r. The text handler formats the attributes into out.attrs.
func (out *lineOutput) write(ctx context.Context, text slog.Handler, r slog.Record) error {
	before, after := out.layout(&r)
	r.Message = ""
	out.mu.Lock()
	defer out.mu.Unlock()
	out.attrs.Reset()
	if err := text.Handle(ctx, r); err != nil {
		return err
	}
	_, attrs, _ := strings.Cut(strings.TrimSuffix(out.attrs.String(), "\n"), ` msg=""`)
	_, err := io.WriteString(out.w, before+attrs+after+"\n")
	return err
}
