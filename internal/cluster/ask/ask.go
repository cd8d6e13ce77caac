// Package ask runs the requests of package form on real nodes, by evaluating short Erlang programs there. It decides nothing: each
// request chooses its own programs and time limits, and judges their results.
package ask

import (
	"context"
	crand "crypto/rand"
	"math/rand/v2"
	"sync"
	"time"

	"gonode/internal/cluster/form"
	"gonode/internal/util/pace"
)

// An Asker runs requests. Both fields are required.
type Asker struct {
	// RPC calls a function on a connected node and stores the result, like Node.RPC. It must not open a new connection, must
	// return when ctx is done, and must be safe for concurrent use. If the function is undefined, the error must wrap
	// [form.ErrNotErlang].
	RPC func(ctx context.Context, node, module, function string, result any, args ...any) error

	// Self is the name of the local node.
	Self string
}

// Ask runs a request and returns its result. If the node cannot evaluate Erlang code, the error wraps [form.ErrNotErlang].
func (a Asker) Ask(ctx context.Context, q form.Request) (answer form.Answer, err error) {
	ctx, cancel := context.WithCancel(ctx)
	r := &remote{Asker: a, ctx: ctx, callbacks: make(chan func()), aliasNumber: rand.N(aliases), salt: crand.Text()}
	defer r.tasks.Wait()
	defer cancel()

	isDone := false
	q.Run(r, func(result form.Answer, failure error) { answer, err, isDone = result, failure, true })
	for !isDone {
		select {
		case callback := <-r.callbacks:
			callback()
		case <-ctx.Done():
			return form.Answer{}, ctx.Err()
		}
	}
	return answer, err
}

// remote is the [form.Remote] of one request.
type remote struct {
	Asker
	ctx       context.Context // done once the request has returned
	tasks     sync.WaitGroup
	callbacks chan func() // Ask calls them one at a time

	aliasNumber int
	salt        string // for the digests of cookies
}

// Now implements [form.Remote].
func (r *remote) Now() time.Time { return time.Now() }

// After implements [form.Remote].
func (r *remote) After(d time.Duration, do func()) {
	r.tasks.Go(func() { // exits when r.ctx is done
		if pace.Sleep(r.ctx, d) {
			r.callBack(do)
		}
	})
}

// start calls run in the background, and passes its result to done.
func (r *remote) start[T any](deadline time.Time, done func(T, error), run func(ctx context.Context, result *T) error) {
	r.tasks.Go(func() { // exits when r.ctx is done
		ctx, cancel := context.WithDeadline(r.ctx, deadline)
		defer cancel()
		var result T
		err := run(ctx, &result)
		r.callBack(func() { done(result, err) })
	})
}

// callBack has Ask call a function, unless the request has returned.
func (r *remote) callBack(do func()) {
	select {
	case r.callbacks <- do:
	case <-r.ctx.Done():
	}
}
