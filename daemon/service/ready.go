package service

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"gonode/internal/util/safe"
)

// readiness tells whether the program is ready: its Start has returned, and its Ready agrees.
type readiness struct {
	ready   func() error // Program.Ready; may be nil
	log     *slog.Logger
	started chan struct{}   // closed when Program.Start has returned
	over    <-chan struct{} // closed when the program ends

	mu      sync.Mutex
	asking  *readyResult // of a call of ready that hasn't returned; nil if there is none
	refused bool         // by the last answer
}

// readyResult is the result of a call of Program.Ready, for everyone who asks at that time.
type readyResult struct {
	done chan struct{} // closed when err is set
	err  error
}

// readyTime limits the time in which Program.Ready must answer.
const readyTime = 4 * time.Second

// check returns nil if the program is ready. It returns soon, even if Program.Ready hangs, which is then not called
// again until it has returned.
func (r *readiness) check() error {
	select {
	case <-r.started:
	default:
		return errors.New("the services are starting")
	}
	if r.ready == nil {
		return nil
	}
	r.mu.Lock()
	a := r.asking
	if a == nil {
		a = &readyResult{done: make(chan struct{})}
		r.asking = a
		go r.ask(a) // ends with Program.Ready, or after readyTime
	}
	r.mu.Unlock()
	select {
	case <-a.done:
		return a.err
	case <-r.over:
		return errors.New("the program is shutting down")
	}
}

// ask calls Program.Ready.
func (r *readiness) ask(a *readyResult) {
	defer close(a.done)
	ctx, cancel := context.WithTimeout(context.Background(), readyTime)
	defer cancel()
	a.err = safe.Blame("Options.Ready", safe.Run(ctx, func() error {
		defer func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.asking = nil
		}()
		return r.ready()
	}))
	r.mu.Lock()
	changed := r.refused != (a.err != nil)
	r.refused = a.err != nil
	r.mu.Unlock()
	switch {
	case changed && a.err != nil:
		r.log.Warn("the program is not ready", "error", a.err)
	case changed:
		r.log.Info("the program is ready again")
	}
}
