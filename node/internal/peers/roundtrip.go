package peers

import (
	"sync"
	"time"
)

// RoundTrip estimates the round-trip time of a connection as the shortest response time that any of its users has seen. A user
// that begins while the others fill the link would take their queue for distance if it measured alone. The estimate is forgotten
// when the last user leaves, because the route to the peer can change.
//
// The zero value has no users. The methods may be called from any goroutine.
type RoundTrip struct {
	mu       sync.Mutex
	users    int
	shortest time.Duration // zero if there is no estimate
}

// Join adds a user, which must call Leave later.
func (r *RoundTrip) Join() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.users++
}

// Leave removes a user.
func (r *RoundTrip) Leave() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.users--
	if r.users == 0 {
		r.shortest = 0
	}
}

// Observe records a response time, which must be positive.
func (r *RoundTrip) Observe(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.shortest == 0 || d < r.shortest {
		r.shortest = d
	}
}

// AtMost returns the estimate, or limit if that is shorter or there is no estimate.
func (r *RoundTrip) AtMost(limit time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.shortest == 0 {
		return limit
	}
	return min(r.shortest, limit)
}
