package pace

import (
	"context"
	"errors"
	"net"
	"time"
)

// redialInterval is the time between attempts.
const redialInterval = 500 * time.Millisecond

// DialFunc is the type of net.Dialer.DialContext.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// Redial dials an address, and starts an additional attempt every redialInterval until one of them succeeds or fails. If
// ctx's deadline passes first, Redial returns once ctx is done, with an error that wraps context.DeadlineExceeded.
//
// A single attempt recovers slowly from an outage: the kernel retransmits an unanswered SYN after 1, 3 and 7 seconds, so
// the attempt may not succeed until 4 seconds after the outage is over.
func Redial(ctx context.Context, network, address string) (net.Conn, error) {
	return RedialWith(new(net.Dialer).DialContext)(ctx, network, address)
}

// RedialWith returns a function like Redial that uses dial for each attempt.
func RedialWith(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		type result struct {
			conn net.Conn
			err  error
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		first := make(chan result)
		returned := make(chan struct{})
		defer close(returned)
		attempt := func() { // exits when ctx is done, at the latest
			conn, err := dial(ctx, network, address)
			select {
			case first <- result{conn, err}:
			case <-returned:
				if err == nil {
					conn.Close()
				}
			}
		}
		ticker := time.NewTicker(redialInterval)
		defer ticker.Stop()
		go attempt()
		for {
			select {
			case r := <-first:
				return r.conn, expired(ctx, r.err)
			case <-ticker.C:
				go attempt()
			}
		}
	}
}

// expired returns err, with its cause replaced by ctx.Err() if the attempt ran into ctx's deadline. The socket has the
// same deadline as ctx, and on a busy host it may time out first.
func expired(ctx context.Context, err error) error {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || !op.Timeout() {
		return err
	}
	deadline, limited := ctx.Deadline()
	if !limited || time.Now().Before(deadline) {
		return err
	}
	<-ctx.Done()
	late := *op
	late.Err = ctx.Err()
	return &late
}
