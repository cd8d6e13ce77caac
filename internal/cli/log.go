package cli

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"gonode/internal/util/syserr"
)

// levelOff is above all levels, so that nothing is logged.
const levelOff = slog.Level(1000)

// LogLevel returns the level with the given name, or levelOff for "off".
func LogLevel(word string) slog.Level {
	if word == "off" {
		return levelOff
	}
	var level slog.Level
	_ = level.UnmarshalText([]byte(word)) // flags and the configuration accept only valid names
	return level
}

// NewLogger returns a logger that writes to standard error, and a variable that controls its level. An empty format means
// TerminalFormat on a terminal, and text elsewhere.
func (a *App) NewLogger(level, format string) (*slog.Logger, *slog.LevelVar) {
	switch {
	case a.IsChild:
		format = childFormat
	case format == "" && IsTerminal(a.Stderr):
		format = TerminalFormat
	}
	a.Log.Format = format
	v := new(slog.LevelVar)
	v.Set(LogLevel(level))
	addHint := func(ctx context.Context, next slog.Handler, r slog.Record) error {
		return next.Handle(ctx, a.withHint(r))
	}
	return slog.New(&interceptor{newLogHandler(&a.Log, format, v, a.hasColors(a.Stderr)), addHint}), v
}

// ErrorLogger returns a logger that writes only errors.
func (a *App) ErrorLogger() *slog.Logger {
	log, _ := a.NewLogger("error", "")
	return log
}

// newLogHandler returns a handler that writes the given format to w.
func newLogHandler(w io.Writer, format string, level slog.Leveler, color bool) slog.Handler {
	opts := &slog.HandlerOptions{Level: level}
	switch format {
	case "json":
		return slog.NewJSONHandler(w, opts)
	case childFormat:
		return newChildHandler(w, level)
	case TerminalFormat:
		return newTerminalHandler(w, level, color)
	}
	return slog.NewTextHandler(w, opts)
}

// interceptor is a slog.Handler that leaves each record to a function, which passes it on to the wrapped handler. It is
// used as a pointer, so that programs can compare handlers.
type interceptor struct {
	slog.Handler
	handle func(ctx context.Context, next slog.Handler, r slog.Record) error
}

func (h *interceptor) Handle(ctx context.Context, r slog.Record) error {
	return h.handle(ctx, h.Handler, r)
}

func (h *interceptor) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &interceptor{h.Handler.WithAttrs(attrs), h.handle}
}

func (h *interceptor) WithGroup(name string) slog.Handler {
	return &interceptor{h.Handler.WithGroup(name), h.handle}
}

// maxLogQueue limits the size of a LogQueue in bytes. An empty queue accepts a line of any size.
const maxLogQueue = 1 << 20

// LogQueue is an io.Writer that never blocks: it writes lines to To in the background. If To is too slow or the disk is
// full, the queue drops lines. Once To works again, it logs how many were dropped.
type LogQueue struct {
	To     io.Writer
	Format string // log format of the message about dropped lines

	mu      sync.Mutex
	waiting []byte
	dropped int           // number of lines dropped since the last message about them
	idle    chan struct{} // closed when everything is written; nil if drain is not running
	written chan struct{} // closed when the most recently queued line is written
	stalled bool          // set when await times out, and cleared when the queue is empty
}

// Write queues p, which must be a complete line, or drops it. It never fails.
func (q *LogQueue) Write(p []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.dropped > 0 || !q.hasRoom(len(p)) {
		q.dropped++ // after one drop, keep dropping until the notice is queued, so that the notice marks the gap
		return len(p), nil
	}
	if len(q.waiting) == 0 {
		q.written = make(chan struct{})
	}
	q.waiting = append(q.waiting, p...)
	if q.idle == nil {
		q.idle = make(chan struct{})
		go q.drain() // exits when the queue is empty, unless To blocks forever
	}
	return len(p), nil
}

// hasRoom reports whether a line of the given size can be queued. An empty queue takes a line of any size.
func (q *LogQueue) hasRoom(size int) bool {
	return len(q.waiting) == 0 || len(q.waiting)+size <= maxLogQueue
}

// drain writes queued lines until there are none.
func (q *LogQueue) drain() {
	for lines, written := q.take(); len(lines) > 0; lines, written = q.take() {
		_, _ = RetryWriter{q.To}.Write(lines) // it fails only if the reader has exited
		close(written)
	}
}

// take removes and returns the queued lines, and the channel to close once they are written. If it returns no lines,
// drain must exit.
func (q *LogQueue) take() ([]byte, chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		q.written = make(chan struct{})
	}
	lines := bytes.NewBuffer(q.waiting)
	if q.dropped > 0 {
		log := slog.New(newLogHandler(lines, q.Format, slog.LevelInfo, false))
		log.Warn("dropped log lines because standard error was blocked", "lines", q.dropped)
	}
	q.waiting = nil
	q.dropped = 0
	if lines.Len() == 0 {
		close(q.idle)
		q.idle = nil
		q.stalled = false
	}
	return lines.Bytes(), q.written
}

// stallTime is how long a synchronous logger waits for a line before it considers the output blocked.
const stallTime = 500 * time.Millisecond

// await waits until the lines that are queued now have been written. It gives up after stallTime, and later calls then
// return immediately until the output has caught up.
func (q *LogQueue) await() {
	q.mu.Lock()
	written := q.written
	wait := q.idle != nil && !q.stalled
	q.mu.Unlock()
	if !wait {
		return
	}
	select {
	case <-written:
	case <-time.After(stallTime):
		q.mu.Lock()
		defer q.mu.Unlock()
		q.stalled = q.idle != nil
	}
}

// Synchronous wraps a logger that writes to q. The returned logger waits until messages of the given level or above are
// written, so that they are not lost if the program exits right afterwards, as in log.Fatal. It doesn't wait while the
// output is blocked.
func (q *LogQueue) Synchronous(log *slog.Logger, level slog.Level) *slog.Logger {
	handleAndWait := func(ctx context.Context, next slog.Handler, r slog.Record) error {
		err := next.Handle(ctx, r)
		if r.Level >= level {
			q.await()
		}
		return err
	}
	return slog.New(&interceptor{log.Handler(), handleAndWait})
}

// Flush waits up to FlushTime for all queued lines to be written.
func (q *LogQueue) Flush() {
	q.mu.Lock()
	idle := q.idle
	q.mu.Unlock()
	if idle == nil {
		return
	}
	select {
	case <-idle:
	case <-time.After(FlushTime):
	}
}

// FlushTime is how long an exiting program waits for a slow reader to consume its output.
const FlushTime = time.Second

// retryTime is the delay between two attempts of a RetryWriter.
const retryTime = time.Second

// RetryWriter retries failed writes, for example on a full disk. It gives up only if the reader has exited.
type RetryWriter struct{ io.Writer }

// Write implements io.Writer.
func (w RetryWriter) Write(p []byte) (written int, err error) {
	for {
		n, err := w.Writer.Write(p[written:])
		written += n
		if err == nil || syserr.Is(err, syscall.EPIPE) {
			return written, err
		}
		time.Sleep(retryTime)
	}
}
