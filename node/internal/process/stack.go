package process

// GrowStack gives a new goroutine a stack that is large enough to decode a typical request and encode its reply.
//
// Otherwise, the runtime doubles the stack several times during decoding, and adjusts dozens of frames each time. Growing
// the stack while it is almost empty is cheaper. Keeping idle goroutines for later calls is no faster than this, and they
// would carry a locked thread or profiler labels from one call to the next.
//
//go:noinline
func GrowStack() {
	var frame [5 << 10]byte // makes the runtime grow the stack to 8 KiB
	keep(frame[:])
}

// keep prevents the compiler from optimizing its argument away.
//
//go:noinline
func keep([]byte) {}
