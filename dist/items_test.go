package dist

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ergo.services/ergo/gen"

	"gonode/etf"
)

// This test sends pre-encoded lists, both to the peer that they were encoded for and to another one.
func TestSendsPreEncodedItems(t *testing.T) {
	for _, f := range []Flags{Visible, Visible &^ FlagFragments, Visible &^ FlagDistHdrAtomCache, flagSets()[0]} {
		to, other := newHalf(t, f, Config{}), newHalf(t, f, Config{})
		for round := range 3 { // from the second round on, atoms are cached
			items := to.dialect.newItems()
			want := etf.List{}
			buf := []byte("text")
			for i := range 400 { // more atoms than fit in a header
				item := etf.Tuple{gen.Atom("ok"), gen.Atom(fmt.Sprint("item", i)), buf, int64(i)}
				require.NoError(t, items.Add(item))
				want = append(want, etf.Tuple{item[0], item[1], []byte("text"), int64(i)})
			}
			clear(buf)
			size := items.Size()
			require.ErrorContains(t, items.Add(etf.Tuple{gen.Atom("ok"), make(chan int)}), "chan int")
			require.Equal(t, size, items.Size())
			require.Equal(t, 400, items.Len())

			message := etf.Tuple{gen.Atom("first"), items.List()}
			sig := Signal{Kind: KindSend, From: pidA(1), To: pidB(1), Message: message}
			got := other.pass(&sig) // for a different peer, the list has to be re-encoded
			require.Equal(t, etf.Tuple{gen.Atom("first"), want}, got.Message, "round %d, %x", round, f)
			sig.Items = items
			got = to.pass(&sig)
			require.Equal(t, etf.Tuple{gen.Atom("first"), want}, got.Message, "round %d, %x", round, f)
		}
	}
}

func TestSendsEmptyListOfItems(t *testing.T) {
	h := newHalf(t, Visible, Config{})
	items := h.dialect.newItems()
	sig := Signal{Kind: KindSend, From: pidA(1), To: pidB(1), Message: items.List(), Items: items}
	require.Equal(t, etf.List{}, h.pass(&sig).Message)
}
