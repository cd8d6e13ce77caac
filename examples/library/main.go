// Command library is the service of docs/erlang.md. It exchanges records, calendar tuples and proplists with an Erlang
// application:
//
//	go run ./examples/library --name library@127.0.0.1
package main

import (
	"context"
	"iter"
	"time"

	"gonode/daemon"
	"gonode/etf"
	"gonode/node"
)

func main() {
	daemon.Main(daemon.Options{
		Configure: func(cfg *node.Config) { cfg.NilAsUndefined = true },
		Start:     start,
	})
}

func start(_ context.Context, n *node.Node) error {
	return node.ServeMethods(n, "library", node.Methods{"renew(loan, opts)": renew, "reminders(loan)": reminders})
}

// -record(loan, {title, due, returned}).
type loan struct {
	_        struct{} `etf:"tuple=loan"`
	Title    string
	Due      time.Time `etf:",calendar,date"`
	Returned time.Time `etf:",calendar"`
}

func renew(l loan, opts *struct{ Long bool }) (loan, error) {
	if !l.Returned.IsZero() {
		return loan{}, &etf.Error{Reason: etf.Atom("returned")}
	}
	days := 14
	if opts != nil && opts.Long {
		days = 28
	}
	l.Due = l.Due.AddDate(0, 0, days)
	return l, nil
}

// reminders returns a stream of the messages that a borrower receives, one for each week after the due date.
func reminders(l loan) iter.Seq[string] {
	return func(yield func(string) bool) {
		for week := 1; week <= 3; week++ {
			if !yield(l.Due.AddDate(0, 0, 7*week).Format("Jan 2: please return ") + l.Title) {
				return
			}
		}
	}
}
