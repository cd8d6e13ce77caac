// Package bitset implements sets of small integers, such as node IDs. It is fast enough to compare the connections of a
// thousand nodes in less than a millisecond.
package bitset

import (
	"iter"
	"math/bits"
)

// Set is a set of numbers. Its zero value is empty.
type Set []uint64

// Has reports whether id is in s.
func (s Set) Has(id int) bool { return id>>6 < len(s) && s[id>>6]&(1<<(id&63)) != 0 }

// Add adds id to s.
func (s *Set) Add(id int) {
	for id>>6 >= len(*s) {
		*s = append(*s, 0)
	}
	(*s)[id>>6] |= 1 << (id & 63)
}

// Remove removes id from s.
func (s Set) Remove(id int) {
	if s.Has(id) {
		s[id>>6] &^= 1 << (id & 63)
	}
}

// word returns the i-th word of s, or 0 if i is beyond the end of s.
func (s Set) word(i int) uint64 {
	if i < len(s) {
		return s[i]
	}
	return 0
}

// And returns the elements that are in both sets.
func (s Set) And(t Set) Set {
	all := make(Set, min(len(s), len(t)))
	for i := range all {
		all[i] = s[i] & t[i]
	}
	return all
}

// Or returns the elements that are in either set.
func (s Set) Or(t Set) Set {
	all := make(Set, max(len(s), len(t)))
	for i := range all {
		all[i] = s.word(i) | t.word(i)
	}
	return all
}

// Without returns the elements of s that are not in t.
func (s Set) Without(t Set) Set {
	all := make(Set, len(s))
	for i := range all {
		all[i] = s[i] &^ t.word(i)
	}
	return all
}

// Len returns the number of elements.
func (s Set) Len() int {
	n := 0
	for _, w := range s {
		n += bits.OnesCount64(w)
	}
	return n
}

// Empty reports whether s has no elements.
func (s Set) Empty() bool {
	for _, w := range s {
		if w != 0 {
			return false
		}
	}
	return true
}

// Equal reports whether the sets have the same elements.
func (s Set) Equal(t Set) bool {
	for i := range max(len(s), len(t)) {
		if s.word(i) != t.word(i) {
			return false
		}
	}
	return true
}

// Overlaps reports whether the sets have an element in common.
func (s Set) Overlaps(t Set) bool {
	for i := range min(len(s), len(t)) {
		if s[i]&t[i] != 0 {
			return true
		}
	}
	return false
}

// All iterates over the elements in ascending order.
func (s Set) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, w := range s {
			for ; w != 0; w &= w - 1 {
				if !yield(i<<6 + bits.TrailingZeros64(w)) {
					return
				}
			}
		}
	}
}

// Of returns a set of the given numbers.
func Of(numbers ...int) Set {
	var s Set
	for _, i := range numbers {
		s.Add(i)
	}
	return s
}
