package process

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
)

// A message to a local actor is never encoded, so its tag can be a list that no node could send.
func TestCallTagMayHaveNoElements(t *testing.T) {
	pid, ref := gen.PID{Node: "a@host", ID: 1}, gen.Ref{Node: "a@host", ID: [3]uint64{1}}
	for _, tt := range []struct {
		tag            etf.ImproperList
		monitor, alias gen.Ref
	}{
		{tag: etf.ImproperList{}},
		{tag: etf.ImproperList{Tail: ref}, monitor: ref},
		{tag: etf.ImproperList{Elems: etf.List{etf.ImproperList{}}, Tail: ref}, monitor: ref},
		{tag: etf.ImproperList{Elems: etf.List{gen.Atom("alias")}, Tail: ref}, monitor: ref, alias: ref},
	} {
		c, ok := parseCaller(etf.Tuple{pid, tt.tag})
		require.True(t, ok)
		require.Equal(t, caller{pid: pid, tag: tt.tag, monitor: tt.monitor, alias: tt.alias}, c)
	}
}
