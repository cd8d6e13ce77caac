package phoenix

import (
	"context"
	"errors"
	"sync"

	"ergo.services/ergo/gen"
)

// fanOut calls send for each worker, and returns all errors. A call that has to wait doesn't delay the others.
//
// Most calls only queue a message, which takes less time than starting a goroutine. So they run one after the other, and a
// new goroutine takes over the remaining workers only when a call is about to wait.
func fanOut(ctx context.Context, workers []gen.PID, send func(context.Context, gen.PID) error) error {
	switch len(workers) {
	case 0:
		return nil
	case 1:
		return send(ctx, workers[0])
	}
	first := &handoverContext{Context: ctx}
	first.rest = sync.OnceValue(func() error { return fanOut(ctx, workers[1:], send) })
	err := send(first, workers[0])
	return errors.Join(err, first.rest())
}

// handoverContext starts other work when its user is about to wait. Every wait that a context can cancel begins with a call
// of Done.
type handoverContext struct {
	context.Context
	rest    func() error // runs only once; further calls wait for its result
	started sync.Once
}

// Done implements context.Context.
func (c *handoverContext) Done() <-chan struct{} {
	c.started.Do(func() {
		go c.rest() // fanOut waits for it
	})
	return c.Context.Done()
}
