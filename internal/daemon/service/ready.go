package service

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"gonode/internal/util/safe"
)

// readiness tracks whether the program is ready: Program.Start has finished and Program.Ready returns nil.
type readiness struct {
	ready        func() error // Program.Ready; may be nil
	log          *slog.Logger
	started      chan struct{}   // closed when Program.Start has returned
	shuttingDown <-chan struct{} // closed when the program shuts down

	mu       sync.Mutex
	inFlight *readyResult // the call to ready that is in progress, or nil
	failing  bool         // whether the last call failed
}

// readyResult is the result of a call to Program.Ready, shared by all concurrent checks.
type readyResult struct {
	done chan struct{} // closed when err is set
	err  error
}

// readyTime is the timeout for Program.Ready.
const readyTime = 4 * time.Second

// check returns nil if the program is ready. It doesn't block for long even if Program.Ready hangs. Program.Ready is
// never called while an earlier call is still running.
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
	a := r.inFlight
	if a == nil {
		a = &readyResult{done: make(chan struct{})}
		r.inFlight = a
		go r.call(a) // exits when Program.Ready returns, or after readyTime
	}
	r.mu.Unlock()
	select {
	case <-a.done:
		return a.err
	case <-r.shuttingDown:
		return errors.New("the program is shutting down")
	}
}

// call calls Program.Ready, stores the result in a, and logs any change in readiness.
func (r *readiness) call(a *readyResult) {
	defer close(a.done)
	ctx, cancel := context.WithTimeout(context.Background(), readyTime)
	defer cancel()
	a.err = safe.Blame("Options.Ready", safe.Run(ctx, func() error {
		defer func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.inFlight = nil
		}()
		return r.ready()
	}))
	r.mu.Lock()
	changed := r.failing != (a.err != nil)
	r.failing = a.err != nil
	r.mu.Unlock()
	switch {
	case changed && a.err != nil:
		r.log.Warn("the program is not ready", "error", a.err)
	case changed:
		r.log.Info("the program is ready again")
	}
}
