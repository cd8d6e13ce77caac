// Package eventlog prints events for the run and watch commands.
package eventlog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gonode/dist"
	"gonode/etf"
	"gonode/events"
	"gonode/internal/cli"
	"gonode/internal/cli/output"
	"gonode/internal/daemon/service"
	"gonode/internal/format/eventjson"
	"gonode/internal/util/syserr"
	"gonode/node"
)

// TextTime is the layout of times in text output: UTC, with milliseconds.
const TextTime = "2006-01-02T15:04:05.000Z"

// eventLine is a printed event. It redeclares Seq so that the field comes last in JSON.
type eventLine struct {
	eventjson.Event
	Seq *uint64 `json:"seq,omitempty"`
}

// text returns the event as a line of text, or "" if it appears only in the machine-readable formats.
func (l eventLine) text(p output.Printer, style Style) string {
	at := l.Time.UTC().Format(TextTime) + " "
	switch style {
	case InTerminalLog:
		at = cli.TerminalTime(p, l.Time.Local()) + " "
	case InLogFile:
		at += "node "
	}
	switch l.Name {
	case eventjson.NodeUp:
		return at + p.Paint(output.Good, "up  ") + " " + l.Node
	case eventjson.NodeDown:
		line := at + p.Paint(output.Bad, "down") + " " + l.Node
		if l.Reason != nil {
			line += " " + *l.Reason
		}
		if l.Error != "" {
			line += fmt.Sprintf(" error=%q", l.Error)
		}
		return line
	case eventjson.Skipped:
		skip := p.Paint(output.Warn, "skip")
		return fmt.Sprintf("%s%s %d events skipped because the output was too slow", at, skip, l.Count)
	case eventjson.Reset:
		return at + p.Paint(output.Warn, "skip") + " earlier events are missing: the node was restarted, or they are too old"
	}
	return ""
}

// Style adapts the lines of text to what is printed between them.
type Style int

// The styles of text output.
const (
	Plain         Style = iota // nothing else is printed
	InTerminalLog              // the lines have the short time format of the log
	InLogFile                  // the lines replace log messages, so they say "node up" and "node down", and include errors
)

// Printer prints events.
type Printer struct {
	Style Style

	// Omit, if not nil, is called for each event. It returns true if the event needn't be printed.
	Omit func() bool

	out *output.Stream[eventLine]
}

// New returns a Printer that writes to p.
func New(p output.Printer) *Printer {
	printer := new(Printer)
	view := output.View[eventLine]{
		Line: func(p output.Printer, l eventLine) string { return l.text(p, printer.Style) },
		Name: func(l eventLine) string { return l.Node },
	}
	printer.out = view.Stream(p)
	return printer
}

// Print prints ev, unless it is a discovery event or marks the end of a stream.
func (p *Printer) Print(ev eventjson.Event) error {
	if p.Omit != nil && p.Omit() {
		return nil
	}
	switch ev.Name {
	case eventjson.NodeUp, eventjson.NodeDown, eventjson.Synced, eventjson.Skipped, eventjson.Reset:
		ev.V, ev.Text = 0, "" // the output has its own version field
		if p.Style != InLogFile {
			ev.Error = ""
		}
		return p.out.Write(eventLine{ev, ev.Seq})
	}
	return nil
}

// printAll prints the events from sub until sub is closed, writing fails, or the optional callback returns true.
func (p *Printer) printAll(sub *events.Subscription, enough func(eventjson.Event) bool) error {
	for next := range sub.All() {
		ev := eventjson.New("", next)
		if down, ok := next.(events.NodeDown); ok && isOrdinaryClose(down) {
			ev.Error = ""
		}
		if err := p.Print(ev); err != nil {
			return err
		}
		if enough != nil && enough(ev) {
			return nil
		}
	}
	return nil
}

// isOrdinaryClose reports whether one of the nodes has closed the connection, so that the error adds nothing to the reason.
func isOrdinaryClose(down events.NodeDown) bool {
	return down.Reason == etf.Atom("shutdown") || syserr.IsClosedByPeer(down.Err) || errors.Is(down.Err, dist.ErrDisconnect)
}

// Follow prints n's events from sub until ctx is done, writing fails, or the optional callback returns true. It then
// shuts n down, waiting no longer than limit.
func Follow(
	ctx context.Context, n *node.Node, sub *events.Subscription, limit time.Duration, p *Printer, enough func(eventjson.Event) bool,
) error {
	printed := make(chan error, 1)
	printing, stop := context.WithCancel(ctx)
	go func() { // exits when ctx is done, unless it is blocked writing the output
		defer stop()
		printed <- p.printAll(sub, enough)
	}()
	<-printing.Done()
	left := service.Leave(n, limit)
	var err error
	select {
	case err = <-printed:
	case <-time.After(cli.FlushTime):
	}
	cause := context.Cause(ctx)
	switch {
	case err != nil:
		return err
	case cause != nil && !errors.Is(cause, context.Canceled) && !errors.Is(cause, context.DeadlineExceeded):
		return cause
	}
	return left
}
