package kernel

import (
	"ergo.services/ergo/gen"

	"gonode/etf"
)

// tagged returns term and its tag if it is a tuple of the given size whose first element is an atom. Otherwise, the tag is
// empty.
func tagged(term any, size int) (t etf.Tuple, tag gen.Atom) {
	t, _ = term.(etf.Tuple)
	if len(t) != size {
		return nil, ""
	}
	tag, _ = t[0].(gen.Atom)
	return t, tag
}
