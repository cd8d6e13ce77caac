package memory

import "sync/atomic"

// A Pool divides memory among a few parts of a program, whose own limits add up to more than there is. Each part has a
// [Share], whose limit falls while the other parts use much of the pool.
//
// A pool takes nothing away, and makes nobody wait. A part that is above its limit only stops growing.
type Pool struct {
	limit  int // in bytes
	shares []*Share
}

// NewPool returns a pool of limit bytes.
func NewPool(limit int) *Pool { return &Pool{limit: limit} }

// Share adds a part whose limit is at most most bytes. Its limit never falls below least, so that the other parts can't starve
// it. Add all shares before you use any of them.
func (p *Pool) Share(least, most int) *Share {
	s := &Share{pool: p, least: least, most: most}
	p.shares = append(p.shares, s)
	return s
}

// A Share counts the bytes that one part of a program uses. It is safe for concurrent use.
type Share struct {
	pool        *Pool
	least, most int
	used        atomic.Int64
}

// Fixed returns a share whose limit doesn't depend on any other.
func Fixed(limit int) *Share { return NewPool(limit).Share(limit, limit) }

// Limit returns the number of bytes that the part may use at present, including those that it already uses.
func (s *Share) Limit() int {
	left := s.pool.limit
	for _, other := range s.pool.shares {
		if other != s {
			left -= min(other.Used(), other.most) // a single large item may exceed the limit of its part
		}
	}
	return min(max(left, s.least), s.most)
}

// Used returns the number of bytes that the part uses.
func (s *Share) Used() int { return int(s.used.Load()) }

// Add records that the part has grown by size bytes, whether or not they fit. A negative size shrinks it.
func (s *Share) Add(size int) { s.used.Add(int64(size)) }
