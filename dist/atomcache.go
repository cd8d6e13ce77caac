package dist

import (
	"hash/maphash"
	"strings"
	"unicode/utf8"

	"gonode/etf"
	"gonode/internal/util/wire"
)

const (
	atomSlots     = 2048 // slots in an atom cache; there is one cache per direction
	maxHeaderRefs = 255  // maximum number of atoms in one distribution header
	maxAtomChars  = 255
)

// A distribution header has four bits of flags for each atom: newEntry, and the upper three bits of its slot. Four more bits
// follow, the lowest of which means that the lengths of new atoms take two bytes.
const newEntry = 8 // the header contains the atom's text

// nibbleAt returns the four bits of flags at index i.
func nibbleAt(flags []byte, i int) uint8 { return flags[i/2] >> (i % 2 * 4) & 15 }

// setNibble sets the four bits of flags at index i, which must be zero.
func setNibble(flags []byte, i int, nibble uint8) { flags[i/2] |= nibble << (i % 2 * 4) }

// headerRef is a reference to a cached atom in a distribution header.
type headerRef struct {
	slot uint16
	atom etf.Atom
}

// atomList collects the atoms for the header of one message, at most one per cache slot.
type atomList struct {
	refs  []headerRef
	index [atomSlots]uint8 // for each slot, the position of its atom in refs plus 1, or 0 if the slot is unused
}

// reset removes all atoms.
func (l *atomList) reset() {
	for i := range l.refs {
		l.index[l.refs[i].slot] = 0
	}
	l.refs = l.refs[:0]
}

var slotSeed = maphash.MakeSeed()

// atomSlot returns the cache slot for an atom. Any hash function works, because the header tells the peer each atom's slot.
func atomSlot(a etf.Atom) uint16 { return uint16(maphash.String(slotSeed, string(a)) % atomSlots) }

// AtomRef implements etf.AtomTable. If several atoms of a message share a slot, the first one gets it and the others
// are written as text, like the empty atom, which is not longer than a reference.
func (l *atomList) AtomRef(a etf.Atom) (uint8, bool) {
	if a == "" {
		return 0, false
	}
	slot := atomSlot(a)
	if i := l.index[slot]; i > 0 {
		return i - 1, l.refs[i-1].atom == a
	}
	if len(l.refs) == maxHeaderRefs || !validAtom(a) {
		return 0, false // the encoder then writes the atom as text, or rejects it if it is invalid
	}
	l.refs = append(l.refs, headerRef{slot, a})
	l.index[slot] = uint8(len(l.refs))
	return uint8(len(l.refs)) - 1, true
}

func validAtom(a etf.Atom) bool {
	return utf8.ValidString(string(a)) && utf8.RuneCountInString(string(a)) <= maxAtomChars
}

// atomsOut mirrors the peer's cache of the atoms we sent. For the two to stay in sync, headers must be written in the
// order in which they were encoded.
type atomsOut [atomSlots]etf.Atom

// appendRefs appends the atom references of a distribution header: their number, the flags and the references. An atom
// that the peer has not cached is written as text and added to the cache.
func (c *atomsOut) appendRefs(dst []byte, refs []headerRef) []byte {
	n := len(refs)
	dst = append(dst, uint8(n))
	if n == 0 {
		return dst
	}
	flags := len(dst)
	long := false
	for range n/2 + 1 {
		dst = append(dst, 0)
	}
	for i := range refs {
		r := &refs[i]
		nibble := uint8(r.slot >> 8)
		if c[r.slot] != r.atom {
			nibble |= newEntry
		}
		setNibble(dst[flags:], i, nibble)
		long = long || len(r.atom) > 255
	}
	if long {
		setNibble(dst[flags:], n, 1)
	}
	for i := range refs {
		r := &refs[i]
		dst = append(dst, uint8(r.slot))
		if c[r.slot] == r.atom {
			continue
		}
		if long {
			dst = append(dst, uint8(len(r.atom)>>8))
		}
		dst = append(dst, uint8(len(r.atom)))
		dst = append(dst, r.atom...)
		c[r.slot] = etf.Atom(strings.Clone(string(r.atom)))
	}
	return dst
}

// atomsIn caches the atoms that the peer sent: at most 2048 atoms of up to 1020 bytes each.
type atomsIn struct {
	slots [atomSlots]any     // etf.Atom values, stored as interfaces to avoid an allocation per use; nil if unset
	table [maxHeaderRefs]any // the atoms of the last header
}

// readRefs reads the atom references of a distribution header and returns the atoms. The slice is valid until the next
// call.
func (c *atomsIn) readRefs(r *wire.Reader) []any {
	n := int(r.Uint8())
	if n == 0 {
		return nil
	}
	flags := r.Bytes(n/2 + 1)
	if flags == nil {
		return nil
	}
	long := nibbleAt(flags, n)&1 != 0
	for i := range n {
		nibble := nibbleAt(flags, i)
		slot := int(nibble&^newEntry)<<8 | int(r.Uint8())
		if nibble&newEntry != 0 {
			c.readNew(r, slot, long)
		} else if c.slots[slot] == nil {
			r.Fail("reference to an empty atom cache slot")
		}
		if r.Err() != nil {
			return nil
		}
		c.table[i] = c.slots[slot]
	}
	return c.table[:n]
}

// readNew reads the text of an atom and stores it in slot.
func (c *atomsIn) readNew(r *wire.Reader, slot int, long bool) {
	size := int(r.Uint8())
	if long {
		size = size<<8 | int(r.Uint8())
	}
	text := r.Bytes(size)
	switch {
	case r.Err() != nil:
	case utf8.RuneCount(text) > maxAtomChars:
		r.Fail("atom longer than 255 characters")
	case !utf8.Valid(text):
		r.Fail("atom is not valid UTF-8")
	default:
		if old, ok := c.slots[slot].(etf.Atom); !ok || string(old) != string(text) {
			c.slots[slot] = etf.Atom(text)
		}
	}
}
