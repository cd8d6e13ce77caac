package process

import (
	"sync/atomic"

	"ergo.services/ergo/gen"
)

// refMaker creates the references of a node.
type refMaker struct {
	self  gen.PID
	count atomic.Uint64
}

// makeRef returns a new three-word reference. It sets the top bit of the second word, which Ergo never does, so the
// reference cannot collide with one of Ergo's.
func (m *refMaker) makeRef() gen.Ref {
	c := m.count.Add(1)
	const words, top = 3, 1 << 31
	w0 := c & (1<<18 - 1)
	w1 := top | c>>50
	w2 := c >> 18 & (1<<32 - 1)
	return gen.Ref{
		Node:     m.self.Node,
		Creation: m.self.Creation,
		ID:       [3]uint64{w0 | w1<<32, w2, words << 32},
	}
}

// IsTableRef reports whether a local reference was created by a Table rather than by Ergo.
func IsTableRef(ref gen.Ref) bool { return ref.ID[0]>>63 == 1 }

// callBit marks the references that identify an Outbound. It is bit 30 of the second word, which makeRef leaves clear.
const callBit = 1 << 62

// makeCallRef returns a new reference for an Outbound.
func (m *refMaker) makeCallRef() gen.Ref {
	ref := m.makeRef()
	ref.ID[0] |= callBit
	return ref
}

// isCallRef reports whether ref was made by makeCallRef.
func (m *refMaker) isCallRef(ref gen.Ref) bool {
	if ref.Node != m.self.Node || ref.Creation != m.self.Creation {
		return false
	}
	words := ref.ID[2] >> 32
	return words == 3 && IsTableRef(ref) && ref.ID[0]&callBit != 0
}
