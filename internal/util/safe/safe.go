// Package safe runs code of the program that uses this module, so that a panic or an endless wait harms only what the
// code was called for. Errors name the line of the program.
package safe

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"
)

// Fault means that code has panicked, or has ended its goroutine.
type Fault struct {
	Value any   // of the panic
	Stack Stack // from the panic to the caller of Do
}

// Error implements error.
func (f *Fault) Error() string { return fmt.Sprintf("panic: %v, at %v", f.Value, f.Stack.Origin()) }

// Log logs the fault. where says which code has failed. The line of the program comes first.
func (f *Fault) Log(log *slog.Logger, where string) {
	text := fmt.Sprint(f.Value)
	log.Error("panic in "+where, "panic", text, "at", f.Stack.Origin().String(), "stack", f.Stack.String())
}

// ErrGoexit is the value of a Fault if the goroutine has ended before the function has returned.
var ErrGoexit = errors.New("the function has called runtime.Goexit, as t.FailNow and t.SkipNow do")

// Do calls f, and then done with its error. done is always called. It gets a *Fault if f panics, or if it ends its
// goroutine with runtime.Goexit, as t.FailNow does in tests. In the last case, the goroutine ends after done.
func Do(f func() error, done func(error)) {
	err := ErrGoexit
	defer func() {
		if v := recover(); v != nil {
			err = &Fault{v, callers()}
		} else if err == ErrGoexit {
			err = &Fault{ErrGoexit, callers()}
		}
		done(err)
	}()
	err = f()
}

// Recover calls f and returns its error, or a *Fault if it panics.
func Recover(f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &Fault{v, callers()}
		}
	}()
	return f()
}

// Error returns err, unless its method Error fails, as that of a nil pointer may. It then returns that failure.
func Error(err error) error {
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), Grace)
	defer cancel()
	return Run(ctx, func() error { return err })
}

// Hang means that code has not returned in time. It continues to run.
type Hang struct {
	Limit time.Duration // that was exceeded
	Stack Stack         // where it waits
}

// Error implements error.
func (h *Hang) Error() string {
	return fmt.Sprintf("it has not returned after %v, and is blocked at %v", h.Limit.Round(time.Millisecond), h.Stack.Origin())
}

// Timeout implements the interface of errors that package net returns when a deadline is exceeded.
func (h *Hang) Timeout() bool { return true }

// HasFailed reports whether an error of Run is a *Fault or a *Hang. Otherwise, the code has returned it.
func HasFailed(err error) bool {
	switch err.(type) {
	case *Fault, *Hang:
		return true
	}
	return false
}

// Log logs an error of Run if it means that the code has failed. where names the code.
func Log(log *slog.Logger, where string, err error) {
	switch e := err.(type) {
	case *Fault:
		e.Log(log, where)
	case *Hang:
		log.Error(where+" hangs", "after", e.Limit.Round(time.Millisecond).String(),
			"at", e.Stack.Origin().String(), "stack", e.Stack.String())
	}
}

// Blame adds the name of the code to an error of Run that means that it has failed.
func Blame(code string, err error) error {
	if HasFailed(err) {
		return fmt.Errorf("%s: %w", code, err)
	}
	return err
}

// Grace is how much later than the end of its context Run returns at most. Code that watches the context returns in
// this time.
const Grace = time.Second

// Run calls f in a goroutine of its own, and returns its error, whose method Error works. The error is a *Fault as in
// Do, or a *Hang if f has not returned shortly after ctx is done.
func Run(ctx context.Context, f func() error) error {
	begin := time.Now()
	id := make(chan string, 1)
	ended := make(chan error, 1)
	go func() { // ends with f
		id <- goroutine()
		Do(func() error {
			err := f()
			if err != nil {
				_ = err.Error() // which may fail, too
			}
			return err
		}, func(err error) { ended <- err })
	}()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	grace := time.NewTimer(Grace)
	defer grace.Stop()
	select {
	case err := <-ended:
		return err
	case <-grace.C:
		return &Hang{time.Since(begin), stackOf(<-id)}
	}
}

// Gate runs code that is called again and again, such as a log handler. While a call hangs, others are left out.
type Gate struct {
	hung atomic.Int32 // calls that haven't returned in time, and still run
}

// Run calls f, and returns at the latest shortly after limit. The error is that of the function Run.
func (g *Gate) Run(limit time.Duration, f func() error) error {
	if g.hung.Load() > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	ended := make(chan struct{})
	err := Run(ctx, func() error {
		defer close(ended)
		return f()
	})
	if _, hangs := err.(*Hang); hangs {
		g.hung.Add(1)
		go func() { // ends with f
			<-ended
			g.hung.Add(-1)
		}()
	}
	return err
}
