package etf

// The runtime can't preempt a goroutine while it copies memory. Copying many megabytes at once is slow, and the allocation
// before it tends to start a garbage collection, which then stalls the whole program until the copy has finished.
const (
	largeOutput = 4 << 20   // the size of the output from which binaries are copied in pieces
	copyPiece   = 256 << 10 // the size of those pieces
)

// appendLarge is like append, but can be preempted.
func appendLarge[T []byte | string](dst []byte, b T) []byte {
	if size := len(dst) + len(b); size > cap(dst) {
		spare := max(len(dst)/4, copyPiece) // for the terms that follow
		dst = appendLarge(make([]byte, 0, size+spare), dst)
	}
	for len(b) > 0 {
		n := min(len(b), copyPiece)
		dst = appendPiece(dst, b[:n])
		b = b[n:]
	}
	return dst
}

// appendPiece isn't inlined, because a function call is where the runtime can preempt the loop.
//
//go:noinline
func appendPiece[T []byte | string](dst []byte, b T) []byte { return append(dst, b...) }
