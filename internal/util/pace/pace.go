// Package pace controls the timing of work: sleeping, waking, jitter, limited concurrency and repeated dials.
package pace

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// Sleep waits for d. It returns false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Signal wakes the goroutine that receives from c, and never blocks. With a buffer of one, signals that haven't been received
// yet count as one.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Jitter returns between 80 and 120 percent of d, so that programs that start waiting together don't resume together.
func Jitter(d time.Duration) time.Duration {
	return time.Duration((0.8 + 0.4*rand.Float64()) * float64(d))
}

// Limit returns d, or 1/divisor of the time until the deadline of ctx if that is shorter.
func Limit(ctx context.Context, d time.Duration, divisor int) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(d, time.Until(deadline)/time.Duration(divisor))
	}
	return d
}

// Each calls do(i) for each i from 0 to n-1, with at most limit concurrent calls, and waits for all of them.
func Each(n, limit int, do func(int)) {
	var running sync.WaitGroup
	slots := make(chan struct{}, limit)
	for i := range n {
		slots <- struct{}{}
		running.Go(func() { // exits when do returns
			defer func() { <-slots }()
			do(i)
		})
	}
	running.Wait()
}
