package memory

import (
	"os"
	"sync"
)

// KeepBallast adds an unused allocation to the heap for the rest of the process's life. Go collects garbage whenever the
// heap has doubled, so without this ballast, a small program would collect after every few large messages. KeepBallast does
// nothing if it has been called before, or if the user has set GOGC.
func KeepBallast() { ballast() }

var ballast = sync.OnceValue(func() []byte { return newBallast(wantedBallast()) })

// wantedBallast returns the size of the ballast in bytes.
func wantedBallast() int {
	if os.Getenv("GOGC") != "" {
		return 0
	}
	return Part(8, 16<<20)
}

// newBallast returns an allocation that counts as part of Go's heap, but takes no physical memory as long as nobody writes
// to it. On systems other than Linux, it may take physical memory anyway.
func newBallast(size int) []byte {
	b := make([]byte, size)
	// When the runtime reuses memory for b, it zeroes all of b, which makes the pages resident. Release them again.
	releasePages(b)
	return b
}
