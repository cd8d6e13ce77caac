package safe

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"
	"time"
)

// LogTime is how long a log handler may take to handle a line. If it still hasn't returned after an additional [Grace]
// period, the logging call returns anyway, and further lines are dropped until the handler returns.
const LogTime = time.Second

// handler wraps a user's log handler. If that handler panics or hangs, lines are lost, and the reason is printed to
// standard error. The user's handler runs in another goroutine, so that a logging call can return even if it hangs.
type handler struct {
	slog.Handler
	state *handlerState // shared with the handlers that WithAttrs and WithGroup return
}

type handlerState struct {
	worker   atomic.Pointer[logWorker] // ServeLogger's worker; nil while a logging call is using it
	hung     atomic.Int32              // number of lines that have timed out and are still being handled
	reported atomic.Bool
}

// Logger returns a logger that keeps working if the handler of log panics or hangs. It starts a goroutine for each line,
// unless [ServeLogger] is running and idle.
func Logger(log *slog.Logger) *slog.Logger {
	if _, isSafe := log.Handler().(handler); isSafe || log.Handler() == slog.DiscardHandler {
		return log
	}
	return slog.New(handler{log.Handler(), new(handlerState)})
}

// ServeLogger handles the lines of a logger created by [Logger], which is faster than starting a goroutine for each line.
// It returns when ctx is done and the user's handler has returned.
func ServeLogger(ctx context.Context, log *slog.Logger) {
	h, isSafe := log.Handler().(handler)
	if !isSafe {
		return
	}
	w := newLogWorker()
	w.start = make(chan struct{})
	h.state.worker.Store(w)
	for {
		select {
		case <-w.start:
			w.handle()
		case <-ctx.Done():
			return
		}
	}
}

// logWorker passes one line at a time to a user's log handler.
type logWorker struct {
	line    logLine
	start   chan struct{} // wakes ServeLogger; nil if the worker is used only once
	result  chan error
	timeout *time.Timer
}

// logLine contains the receiver and the arguments of a call to Handle.
type logLine struct {
	handler slog.Handler
	ctx     context.Context
	record  slog.Record
}

func newLogWorker() *logWorker {
	return &logWorker{result: make(chan error, 1), timeout: time.NewTimer(LogTime + Grace)}
}

func (w *logWorker) handle() {
	Do(func() error { return checked(w.line.handler.Handle(w.line.ctx, w.line.record)) },
		func(err error) { w.result <- err })
}

// Enabled implements slog.Handler.
func (h handler) Enabled(ctx context.Context, level slog.Level) (enabled bool) {
	err := Recover(func() error {
		enabled = h.Handler.Enabled(ctx, level)
		return nil
	})
	h.check("Enabled", err)
	return enabled
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	if h.state.hung.Load() > 0 {
		return nil
	}
	err := h.state.handle(logLine{h.Handler, ctx, r})
	h.check("Handle", err)
	return err
}

// handle passes a line to a worker, and returns the result of the handler or a *Hang.
func (s *handlerState) handle(line logLine) error {
	w := s.worker.Swap(nil)
	if w == nil {
		w = newLogWorker()
	}
	w.line = line
	select {
	case w.start <- struct{}{}:
	default:
		go w.handle() // exits when the handler returns
	}
	w.timeout.Reset(LogTime + Grace)
	select {
	case err := <-w.result:
		s.release(w)
		return err
	case <-w.timeout.C:
	}
	s.hung.Add(1)
	go func() { // exits when the handler returns
		<-w.result
		s.release(w)
		s.hung.Add(-1)
	}()
	return &Hang{LogTime + Grace, handlerStack()}
}

// release makes ServeLogger's worker available for the next line.
func (s *handlerState) release(w *logWorker) {
	w.timeout.Stop()
	if w.start != nil {
		w.line = logLine{}
		s.worker.Store(w)
	}
}

// handlerStack returns the stack of a goroutine that is handling a line, if there is one.
func handlerStack() Stack {
	name := runtime.FuncForPC(reflect.ValueOf((*logWorker).handle).Pointer()).Name()
	for _, trace := range traces() {
		if strings.Contains(trace, name+"(") {
			return parse(trace)
		}
	}
	return nil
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
	err := Recover(func() error {
		next.Handler = f()
		return nil
	})
	h.check(method, err)
	return next
}

// check prints the first failure to standard error, because it cannot be logged.
func (h handler) check(method string, err error) {
	if HasFailed(err) && h.state.reported.CompareAndSwap(false, true) {
		fmt.Fprintf(os.Stderr, "log records are being lost: %T.%s: %v\n", h.Handler, method, err)
	}
}
