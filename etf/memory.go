package etf

// This file estimates the memory that decoded values take, to enforce Decoder.MaxMemory.

// Approximate sizes in bytes.
const (
	interfaceSize = 16 // an element of a List, Tuple or Map
	numberSize    = 8  // a number that an interface points to
	headerSize    = 32 // any other term that an interface points to, without its elements
	goMapSize     = 48 // an empty Go map
)

// goMapGroup is the number of entries for which a Go map allocates memory at once.
const goMapGroup = 8

// reserve counts the memory for n values of the given size, before it is allocated. Beyond the limit, it records an error
// and returns false.
func (r *Reader) reserve(n int, size uintptr) bool {
	r.memory += int64(n) * int64(size)
	if limit := r.d.MaxMemory; limit > 0 && r.memory > int64(limit) {
		r.exceeds("the term is too large: decoding it would take more than %d bytes of memory", limit)
		return false
	}
	return true
}

// openTerms is like open, for a container whose elements are stored in interfaces.
func (r *Reader) openTerms(what string, n, tail uint64) bool {
	return r.open(what, n, tail) && r.reserve(int(n), interfaceSize)
}

// keptTerm is like Term, for a term that becomes part of the result.
func (r *Reader) keptTerm() any {
	switch tag, _, _ := r.in.Peek2(); tag {
	case tagSmallInteger, tagAtomCacheRef, tagNil: // these values are shared
	case tagInteger, tagNewFloat:
		r.reserve(1, numberSize)
	default:
		r.reserve(1, headerSize)
	}
	return r.Term()
}

// reserveEntry counts the memory for adding an entry of the given size to a Go map that has n entries.
func (r *Reader) reserveEntry(n int, size uintptr) {
	if n%goMapGroup == 0 {
		r.reserve(goMapGroup, size)
	}
}
