package etf

import (
	"strings"
	"sync/atomic"
)

// recentAtoms holds atoms by the hash of their names. A program uses the same few again and again, and each new term for
// one would take two allocations. An atom replaces any other with the same hash, so the table can't grow.
var recentAtoms [1024]atomic.Value

func recentAtomSlot[T Atom | []byte](name T) *atomic.Value {
	return &recentAtoms[hashName(name)%uint(len(recentAtoms))]
}

// recentAtom returns the Atom with this name if it is in recentAtoms, and otherwise nil.
func recentAtom[T Atom | []byte](name T) any {
	term := recentAtomSlot(name).Load()
	if atom, ok := term.(Atom); ok && string(atom) == string(name) {
		return term
	}
	return nil
}

// atomNamed returns the Atom with this name, which must be valid.
func atomNamed[T Atom | []byte](name T) any {
	term := recentAtom(name)
	if term == nil {
		term = Atom(strings.Clone(string(name))) // name may be part of a large string
		recentAtomSlot(name).Store(term)
	}
	return term
}

// hashName returns a 16-bit hash of an atom or a key. A few bytes are enough for so few names, and much faster than a real hash.
func hashName[T ~string | []byte](name T) uint {
	n := len(name)
	if n == 0 {
		return 0
	}
	sample := uint32(n) ^ uint32(name[0])<<8 ^ uint32(name[n/2])<<16 ^ uint32(name[n-1])<<24
	const goldenRatio = 0x9e3779b97f4a7c15
	return uint(uint64(sample) * goldenRatio >> 48)
}
