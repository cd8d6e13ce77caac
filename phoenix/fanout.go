package phoenix

import (
	"context"
	"errors"

	"gonode/etf"
	"gonode/internal/util/blocking"
)

// fanOut calls send for each worker, and returns all errors. A call that has to wait doesn't delay the others.
//
// Most calls only queue a message, which takes less time than starting a goroutine. So they run one after the other, and a
// new goroutine takes over the remaining workers only when a call is about to wait. The call announces that with blocking.Begin.
func fanOut(ctx context.Context, workers []etf.PID, send func(context.Context, etf.PID) error) error {
	switch len(workers) {
	case 0:
		return nil
	case 1:
		return send(ctx, workers[0])
	}
	var rest chan error // the result of the goroutine that has taken over, if any
	handOver := func() {
		if rest == nil {
			rest = make(chan error, 1)
			go func() { rest <- fanOut(ctx, workers[1:], send) }() // this function waits for it
		}
	}
	err := send(blocking.Notify(ctx, handOver), workers[0])
	if rest == nil {
		return errors.Join(err, fanOut(ctx, workers[1:], send))
	}
	return errors.Join(err, <-rest)
}
