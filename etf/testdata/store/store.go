// Package store has a lock that guards the data of other packages.
package store

import "sync"

// A Store runs one function at a time.
type Store struct{ mu sync.Mutex }

// Do calls f while it holds the lock.
func (s *Store) Do(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}
