package serve

import (
	"context"
	"fmt"
	"sync/atomic"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/internal/util/safe"
)

// A call waits for the earlier messages from its sender, and all goroutines that use Node.Cast and Node.Call are one sender.
// If the function for a message calls its own service, that call would wait for the function. This file recognizes such a
// call, and lets it overtake the messages. The call fails instead if the function may have sent one of those messages.

// messageRun is one run of a service's function for a cast or a plain message. The function's context carries it, and so
// do the contexts of the local calls that it makes with that context.
type messageRun struct {
	turn
	goroutine uint64      // identifies a function that doesn't pass on its context
	hasSent   atomic.Bool // a message was sent to the same service with a context that carries this run
}

// runKey is the context key of a messageRun.
type runKey struct{}

// runOf returns the messageRun that ctx carries, or nil. ctx may be nil.
func runOf(ctx context.Context) *messageRun {
	if ctx == nil {
		return nil
	}
	run, _ := ctx.Value(runKey{}).(*messageRun)
	return run
}

// beginMessage records that a goroutine runs the function for a message, and returns the context for that function.
func (s *serviceProcess) beginMessage(goroutine uint64) (ctx context.Context, end func()) {
	run := &messageRun{turn: turn{service: s.service, over: make(chan struct{})}, goroutine: goroutine}
	s.handling.Store(run)
	end = func() {
		s.handling.Store(nil)
		close(run.over)
	}
	if s.workers == 1 { // no call can overtake, and the context gets a turn; see serialize
		return s.ctx, end
	}
	return context.WithValue(s.ctx, runKey{}, run), end
}

// inheritRun passes the messageRun of a local caller on to its call.
func (s *serviceProcess) inheritRun(t *task) {
	run := runOf(t.call.Context)
	if run == nil {
		return
	}
	t.ctx = context.WithValue(t.ctx, runKey{}, run)
	t.overtakes = run == s.handling.Load()
}

// NoteSend must be called before a message is sent to a process on this node.
func (r *Registry) NoteSend(ctx context.Context, to *dist.Signal) {
	run := runOf(ctx)
	if run == nil {
		return
	}
	if s := r.receiver(to); s != nil && s.service == run.service {
		run.hasSent.Store(true)
	}
}

// admitReentry returns the context for a call from a local process. It fails if the call would have to wait for the
// function that makes it.
func (s *serviceProcess) admitReentry(ctx context.Context, from gen.PID) (context.Context, error) {
	run := s.handling.Load()
	if run == nil {
		return ctx, nil
	}
	if runOf(ctx) != run {
		return s.admitWithoutContext(ctx, from, run)
	}
	if !run.hasSent.Load() || !s.hasMessagesFrom(from) {
		return ctx, nil
	}
	if run.goroutine != safe.GoroutineID() && run.awaitEnd(ctx) {
		return ctx, nil
	}
	return nil, fmt.Errorf("%w (calling_self): %s can't handle the message that it has sent to itself until this call returns; "+
		"make the call first, or call the Go function directly", gen.ErrNotAllowed, string(s.name))
}

// admitWithoutContext implements admitReentry for a context that doesn't carry run. What the function has sent is then
// unknown, so its call must not overtake any message that its sender has sent so far.
func (s *serviceProcess) admitWithoutContext(ctx context.Context, from gen.PID, run *messageRun) (context.Context, error) {
	switch {
	case run.goroutine != safe.GoroutineID():
		return ctx, nil
	case s.workers == 1:
		return nil, errOnlyWorker(s.name)
	case s.hasMessagesFrom(from):
		return nil, fmt.Errorf("%w (calling_self): this call would wait for the message that %s is handling; "+
			"pass on the function's context, or call the Go function directly", gen.ErrNotAllowed, string(s.name))
	}
	return context.WithValue(ctx, runKey{}, run), nil
}
