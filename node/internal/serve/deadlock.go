package serve

import (
	"context"
	"fmt"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/internal/util/safe"
)

// turn represents one run of a function in a single-worker service. The context that carries a turn may outlive it, for
// example in a goroutine that the function started.
type turn struct {
	service *service
	over    chan struct{} // closed when the function has returned
}

// turnKey is the context key of a turn.
type turnKey struct{}

// takeTurn calls f with a context that carries a new turn.
func (s *service) takeTurn(ctx context.Context, f func(context.Context)) {
	t := &turn{service: s, over: make(chan struct{})}
	defer close(t.over)
	f(context.WithValue(ctx, turnKey{}, t))
}

func (t *turn) isOver() bool {
	select {
	case <-t.over:
		return true
	default:
		return false
	}
}

// waitGraph counts, for each turn, its pending calls to each single-worker service. It is used to detect deadlocks.
type waitGraph map[*turn]map[*service]int

// waitsFor reports whether s waits for other, directly or indirectly. It also returns true if they are the same
// service.
func (w waitGraph) waitsFor(s, other *service) bool {
	if s == other {
		return true
	}
	for t, called := range w {
		if t.service != s || t.isOver() {
			continue
		}
		for next := range called {
			if w.waitsFor(next, other) {
				return true
			}
		}
	}
	return false
}

// A function may start a goroutine that makes a call which needs the function's own worker. turnWait is how long such a call
// waits for the function to return. After that, we assume that the function is waiting for the goroutine, and fail the call.
const turnWait = time.Second

// awaitEnd waits up to turnWait for the turn's function to return, and reports whether it did.
func (t *turn) awaitEnd(ctx context.Context) bool {
	// A function can't return while its own goroutine waits. Only the stack shows whether this is that goroutine, because
	// the goroutines that the function starts use the same context.
	if safe.Inside((*service).takeTurn) {
		return false
	}
	select {
	case <-t.over:
		return true
	case <-ctx.Done():
	case <-time.After(turnWait):
	}
	return false
}

// BeginCall records that a process on this node is being called, and returns the context for the call. Call done when the
// call has finished. BeginCall fails if the called service is waiting for the calling function, which would be a deadlock.
func (r *Registry) BeginCall(ctx context.Context, call *dist.Signal) (_ context.Context, done func(), err error) {
	if run := runOf(ctx); run != nil {
		run.claimSends()
	}
	called := r.receiver(call)
	if called == nil {
		return ctx, func() {}, nil
	}
	if ctx, err = called.admitReentry(ctx, call.From); err != nil {
		return nil, nil, err
	}
	done, err = r.beginWait(ctx, called.service)
	return ctx, done, err
}

// beginWait records a call from one single-worker service to another. It fails if the called service's only worker is
// waiting for the calling function.
func (r *Registry) beginWait(ctx context.Context, called *service) (done func(), err error) {
	caller, ok := ctx.Value(turnKey{}).(*turn)
	if !ok || caller.isOver() || called.workers > 1 {
		return func() {}, nil
	}
	if r.addWait(caller, called) {
		return func() { r.removeWait(caller, called) }, nil
	}
	if caller.awaitEnd(ctx) {
		return func() {}, nil
	}
	return nil, errOnlyWorker(called.name)
}

func errOnlyWorker(service gen.Atom) error {
	return fmt.Errorf("%w (calling_self): the only worker of %[2]s is waiting for this call; "+
		"call the Go function directly, or serve %[2]s with more workers", gen.ErrNotAllowed, string(service))
}

// addWait records that caller is waiting for the called service. It returns false if that would create a cycle.
func (r *Registry) addWait(caller *turn, called *service) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waits.waitsFor(called, caller.service) {
		return false
	}
	if r.waits[caller] == nil {
		r.waits[caller] = make(map[*service]int)
	}
	r.waits[caller][called]++
	return true
}

func (r *Registry) removeWait(caller *turn, called *service) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waits[caller][called]--
	if r.waits[caller][called] == 0 {
		delete(r.waits[caller], called)
	}
	if len(r.waits[caller]) == 0 {
		delete(r.waits, caller)
	}
}
