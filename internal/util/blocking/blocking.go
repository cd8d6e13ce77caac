// Package blocking lets a caller find out that an operation is about to block, so that it can hand other work over to a new
// goroutine.
package blocking

import "context"

type key struct{}

// Notify returns a context with which operations call f, in their caller's goroutine, each time before they block.
func Notify(ctx context.Context, f func()) context.Context {
	return context.WithValue(ctx, key{}, f)
}

// Begin announces that an operation with ctx is about to block. The caller must not hold a lock.
func Begin(ctx context.Context) {
	if f, ok := ctx.Value(key{}).(func()); ok {
		f()
	}
}
