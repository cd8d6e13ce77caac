package serve

import (
	"time"

	"gonode/dist"
)

// maxReadAhead limits the window of a download from an io.Reader, including its extension.
const maxReadAhead = 1 << 20

// readAhead extends the window of a download beyond maxWindow. A download moves one window in each round trip, so a distant
// consumer needs a large one. For a slow consumer, it would only waste memory on both nodes.
//
// The pause between a reply and the next request tells them apart. The shortest pause is about one round trip, and the rest of
// a longer one is the time that the network and the consumer need for the data. The window grows while that rest is the smaller part.
type readAhead struct {
	replied   time.Time     // when the consumer was last sent items or the stream's pid; zero once it has asked again
	roundTrip time.Duration // the shortest pause so far
}

// resize is called for each request, and returns the size that a window of at least maxWindow should now have.
func (a *readAhead) resize(window, unread int, now time.Time) int {
	if a.replied.IsZero() { // the consumer has repeated its request, or there are several
		return window
	}
	pause := max(now.Sub(a.replied), 1)
	a.replied = time.Time{}
	if a.roundTrip == 0 || pause < a.roundTrip {
		a.roundTrip = pause
	}
	switch {
	case unread == 0: // the source is slower than the consumer, and may stay idle
		return maxWindow
	case pause > 4*a.roundTrip:
		return max(window/2, maxWindow)
	case pause < 2*a.roundTrip && unread >= window:
		return min(2*window, maxReadAhead)
	}
	return window
}

// acceptsLargeBatches reports whether the consumer's node can receive a reply with maxReadAhead bytes of items.
func (r request) acceptsLargeBatches() bool {
	return r.Conn == nil || !r.Conn.Hello().Flags.Has(dist.FlagSmallFrames)
}
