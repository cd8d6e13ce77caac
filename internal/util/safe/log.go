package safe

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"
)

// LogTime limits how long a log handler may take for a line. Later lines are dropped until it has returned.
const LogTime = time.Second

// handler is a handler of the program. If that panics or hangs, lines are lost, and standard error has the reason.
type handler struct {
	slog.Handler
	state *handlerState // shared by the handlers that come from the same one
}

type handlerState struct {
	Gate
	reported atomic.Bool
}

// Logger returns a logger that survives if the handler of log, or what it writes to, panics or hangs.
func Logger(log *slog.Logger) *slog.Logger {
	if _, isSafe := log.Handler().(handler); isSafe || log.Handler() == slog.DiscardHandler {
		return log
	}
	return slog.New(handler{log.Handler(), new(handlerState)})
}

// Enabled implements slog.Handler.
func (h handler) Enabled(ctx context.Context, level slog.Level) (enabled bool) {
	h.check("Enabled", Recover(func() error { enabled = h.Handler.Enabled(ctx, level); return nil }))
	return enabled
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	err := h.state.Run(LogTime, func() error { return h.Handler.Handle(ctx, r) })
	h.check("Handle", err)
	return err
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.derive("WithAttrs", func() slog.Handler { return h.Handler.WithAttrs(attrs) })
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return h.derive("WithGroup", func() slog.Handler { return h.Handler.WithGroup(name) })
}

func (h handler) derive(method string, f func() slog.Handler) slog.Handler {
	next := h
	h.check(method, Recover(func() error { next.Handler = f(); return nil }))
	return next
}

// check prints the first failure. There is no other log.
func (h handler) check(method string, err error) {
	if HasFailed(err) && h.state.reported.CompareAndSwap(false, true) {
		fmt.Fprintf(os.Stderr, "log records are being lost: %T.%s: %v\n", h.Handler, method, err)
	}
}
