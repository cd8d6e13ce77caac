package serve

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/internal/util/safe"
	"gonode/node/internal/process"
)

// A call waits for the earlier messages from its sender, and all goroutines that use Node.Cast and Node.Call are one sender.
// If the function for a message calls its own service, that call would wait for the function. This file recognizes such a
// call, and lets it overtake the messages. If the function has sent one of those messages, the call must not overtake. It then
// fails if it comes from the function's own goroutine. Other goroutines wait, because the function may not be waiting for them.

// messageRun is one run of a service's function for a cast or a plain message. The function's context carries it, and so
// do the contexts of the local calls that it makes with that context.
type messageRun struct {
	service *service

	// goroutine identifies a function that doesn't pass on its context. It is slow to read, so it may be 0 if the message
	// came from another node. Such a message doesn't hold up local calls, unless there is only one worker.
	goroutine uint64

	hasSent atomic.Bool // the function, or a goroutine that uses its context, has sent a message to the same service
	senders sync.Map    // the goroutines that have sent messages to the service during the run, without a function's context
}

// addSender records that the current goroutine has sent a message to the service without a function's context.
func (run *messageRun) addSender() {
	id := safe.GoroutineID()
	run.senders.Store(id, nil)
	if id == run.goroutine {
		run.hasSent.Store(true)
	}
}

// claimSends counts the messages that the current goroutine has sent as the function's. That goroutine uses run's context.
func (run *messageRun) claimSends() {
	for range run.senders.Range { // avoids reading the ID if there are no senders
		if _, sent := run.senders.Load(safe.GoroutineID()); sent {
			run.hasSent.Store(true)
		}
		return
	}
}

// isCaller reports whether the current goroutine, which makes a call with ctx, is the one that runs the function.
func (run *messageRun) isCaller(ctx context.Context) bool {
	if run.goroutine != 0 {
		return run.goroutine == safe.GoroutineID()
	}
	return runOf(ctx) == run && safe.Inside((*serviceProcess).runMessage)
}

// overtakeKey is the context key of the messageRun that a call may overtake.
type overtakeKey struct{}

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
	run := &messageRun{service: s.service, goroutine: goroutine}
	s.handling.Store(run)
	end = func() { s.handling.Store(nil) }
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
	t.overtakes = t.call.Context.Value(overtakeKey{}) == s.handling.Load()
}

// NoteSend must be called before a message is sent to a process on this node.
func (r *Registry) NoteSend(ctx context.Context, to *dist.Signal) {
	s := r.receiver(to)
	if s == nil || s.workers == 1 {
		return
	}
	if run := runOf(ctx); run != nil && run.service == s.service {
		run.hasSent.Store(true)
	}
	if _, isFromFunction := process.CallerOf(ctx); isFromFunction {
		return // the context identifies the sender, so the goroutine's ID, which is slow to read, isn't needed
	}
	if run := s.handling.Load(); run != nil {
		run.addSender()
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
		return context.WithValue(ctx, overtakeKey{}, run), nil
	}
	if !run.isCaller(ctx) {
		return ctx, nil
	}
	return nil, fmt.Errorf("%w (calling_self): %s can't handle the message that it has sent to itself until this call returns; "+
		"make the call first, or call the Go function directly", gen.ErrNotAllowed, string(s.name))
}

// admitWithoutContext implements admitReentry for a context that doesn't carry run. What the function's other goroutines
// have sent is then unknown, so its call must not overtake any message that its sender has sent so far.
func (s *serviceProcess) admitWithoutContext(ctx context.Context, from gen.PID, run *messageRun) (context.Context, error) {
	switch {
	case !run.isCaller(ctx):
		return ctx, nil
	case s.workers == 1:
		return nil, errOnlyWorker(s.name)
	case s.hasMessagesFrom(from):
		return nil, fmt.Errorf("%w (calling_self): this call would wait for the message that %s is handling; "+
			"pass on the function's context, or call the Go function directly", gen.ErrNotAllowed, string(s.name))
	}
	ctx = context.WithValue(ctx, runKey{}, run)
	return context.WithValue(ctx, overtakeKey{}, run), nil
}
