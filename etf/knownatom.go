package etf

import (
	"sync"
	"sync/atomic"
)

// A knownAtom is an atom that is known before any value is, such as the key of a field. Most atoms in a message are of this
// kind, so they are checked only once, and are looked up in the Encoder's table only once for each term.
type knownAtom struct {
	atom    Atom
	encoded []byte // the encoding without a table; nil if the atom is invalid
	id      uint32 // unique, and never 0
}

var (
	knownAtoms     sync.Map // by Atom
	knownAtomCount atomic.Uint32

	knownTrue, knownFalse = knownAtomOf("true"), knownAtomOf("false")
)

// knownAtomOf returns the knownAtom for a. It is never freed, so a must come from a type, and not from a value.
func knownAtomOf(a Atom) *knownAtom {
	known, ok := knownAtoms.Load(a)
	if !ok {
		encoded, _ := new(Encoder).AppendAtom(nil, a)
		known, _ = knownAtoms.LoadOrStore(a, &knownAtom{a, encoded, knownAtomCount.Add(1)})
	}
	return known.(*knownAtom)
}

// A knownRef has the index of a knownAtom in an AtomTable in its lowest byte, and the atom's id above that.
type knownRef uint32

// knownAtom is like AppendAtom.
func (e *Encoder) knownAtom(dst []byte, a *knownAtom) ([]byte, error) {
	if e.Atoms == nil && a.encoded != nil {
		return append(dst, a.encoded...), nil
	}
	ref := &e.refs[a.id%uint32(len(e.refs))]
	if uint32(*ref>>8) == a.id {
		return append(dst, tagAtomCacheRef, uint8(*ref)), nil
	}
	at := len(dst)
	dst, err := e.AppendAtom(dst, a.atom)
	if err == nil && dst[at] == tagAtomCacheRef {
		*ref = knownRef(a.id)<<8 | knownRef(dst[at+1])
	}
	return dst, err
}

func (e *Encoder) bool(dst []byte, b bool) ([]byte, error) {
	if b {
		return e.knownAtom(dst, knownTrue)
	}
	return e.knownAtom(dst, knownFalse)
}
