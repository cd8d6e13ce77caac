package serve

import (
	"time"

	"gonode/dist"
	"gonode/node/internal/peers"
)

// maxReadAhead limits the window of a download from an io.Reader, including its extension.
const maxReadAhead = 1 << 20

// readAhead extends the window of a download beyond maxWindow. A download moves one window in each round trip, so a distant
// consumer needs a large one. For a slow consumer, it would only waste memory on both nodes.
//
// The pause between a reply and the next request tells them apart. The shortest pause of all downloads on the connection is
// about one round trip, and the rest of a longer one is the time that the network and the consumer need for the data. The window
// grows while that rest is the smaller part.
type readAhead struct {
	replied   time.Time        // when the consumer was last sent items or the stream's pid; zero once it has asked again
	roundTrip *peers.RoundTrip // belongs to the connection of the latest request; nil if there has been none
	local     peers.RoundTrip  // used for a local actor, which has no connection
}

// resize is called for each request, and returns the size that a window of at least maxWindow should now have. conn is the
// connection of the request, and may be nil.
func (a *readAhead) resize(conn *peers.Conn, window, unread int) int {
	if a.replied.IsZero() { // the consumer has repeated its request, or there are several
		return window
	}
	pause := max(time.Since(a.replied), 1)
	a.replied = time.Time{}
	a.join(conn)
	roundTrip := a.roundTrip.Observe(pause)
	switch {
	case unread == 0: // the source is slower than the consumer, and may stay idle
		return maxWindow
	case pause > 4*roundTrip:
		return max(window/2, maxWindow)
	case pause < 2*roundTrip && unread >= window:
		return min(2*window, maxReadAhead)
	}
	return window
}

// join makes the download share the round-trip time of conn, which may be nil.
func (a *readAhead) join(conn *peers.Conn) {
	roundTrip := &a.local
	if conn != nil {
		roundTrip = &conn.RoundTrip
	}
	if roundTrip == a.roundTrip {
		return
	}
	a.leave()
	roundTrip.Join()
	a.roundTrip = roundTrip
}

// leave undoes join, if that has been called.
func (a *readAhead) leave() {
	if a.roundTrip != nil {
		a.roundTrip.Leave()
		a.roundTrip = nil
	}
}

// acceptsLargeBatches reports whether the consumer's node can receive a reply with maxReadAhead bytes of items.
func (r request) acceptsLargeBatches() bool {
	return r.Conn == nil || !r.Conn.Hello().Flags.Has(dist.FlagSmallFrames)
}
