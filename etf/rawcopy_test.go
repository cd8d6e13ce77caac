package etf

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestConvertedRawIsEncodedLikeItsTerm(t *testing.T) {
	goValues := rapid.OneOf(
		rapid.SliceOf(rapid.IntRange(-1, 300)).AsAny(),
		rapid.MapOf(rapid.String(), rapid.Ptr(rapid.Bool(), true)).AsAny(),
		rapid.SampledFrom([]any{make([]int, maxString), make([]int, maxString+1), ImproperList{List{1}, []int{2}}}),
	)
	rapid.Check(t, func(t *rapid.T) {
		value := rapid.SliceOfN(rapid.OneOf(anyTermGen(), termGen(atomGen(), 3), goValues), 1, 3).Draw(t, "value")
		var raw Raw
		var term any
		require.NoError(t, Convert(value, &raw))
		require.NoError(t, Convert(value, &term))
		require.NoError(t, Convert("reuses the buffer", new(Raw)))
		require.Equal(t, KeyOf(term), KeyOf(raw))

		tableSize := rapid.SampledFrom([]int{0, 3, 255}).Draw(t, "table")
		encode := func(v any) ([]byte, []gen.Atom) {
			atoms := &table{max: tableSize}
			e := Encoder{NilAsUndefined: true}
			if tableSize > 0 {
				e.Atoms = atoms
			}
			data, err := e.AppendTerm(nil, Tuple{gen.Atom("before"), v, gen.Atom("after")})
			require.NoError(t, err)
			received, size, err := (&Decoder{Atoms: atoms.boxed()}).Term(data)
			require.NoError(t, err)
			require.Len(t, data, size)
			data, err = Marshal(received) // a list of bytes has two encodings
			require.NoError(t, err)
			return data, atoms.atoms
		}
		want, wantAtoms := encode(term)
		for range 2 { // encoding must not change the Raw
			got, gotAtoms := encode(raw)
			require.Equal(t, want, got)
			require.Equal(t, wantAtoms, gotAtoms)
		}
	})
}

func TestConvertedRawMayHaveMoreAtomsThanATable(t *testing.T) {
	var atoms List
	for i := range 600 {
		atoms = append(atoms, Atom("a_"+strconv.Itoa(i%300)+"_atom"), Atom(""), Atom(strings.Repeat("ä", maxAtomChars)))
	}
	for _, value := range []List{atoms, slices.DeleteFunc(slices.Clone(atoms), func(a any) bool { return len(a.(Atom)) > maxAtomChars })} {
		var raw Raw
		require.NoError(t, Convert(value, &raw))
		receiver := &table{max: 255}
		data, err := (&Encoder{Atoms: receiver}).AppendTerm(nil, Tuple{Atom("first"), raw})
		require.NoError(t, err)
		got, _, err := (&Decoder{Atoms: receiver.boxed()}).Term(data)
		require.NoError(t, err)
		require.Equal(t, Tuple{Atom("first"), value}, got)
	}
	require.ErrorContains(t, Convert(Atom("\xff"), new(Raw)), "not valid UTF-8")
}

func TestConvertedRawCountsTowardDepthLimit(t *testing.T) {
	var term any = 1
	for range maxDepth - 1 {
		term = Tuple{term}
	}
	var raw Raw
	require.NoError(t, Convert(term, &raw))
	_, err := Marshal(raw)
	require.NoError(t, err)
	_, err = Marshal(Tuple{raw})
	require.ErrorContains(t, err, tooDeep)
}

func TestRawReportsModuleOfStruct(t *testing.T) {
	require.Empty(t, Raw{}.Module())
	for text, want := range map[string]gen.Atom{
		`#{1 => [x], a => {}, '__struct__' => 'Elixir.Date'}`: "Elixir.Date",
		`#{a => #{'__struct__' => 'Elixir.Date'}}`:            "",
		`#{'__struct__' => 1}`:                                "",
		`{a, b}`:                                              "",
	} {
		term, err := ParseText(text)
		require.NoError(t, err)
		var raw Raw
		require.NoError(t, Convert(term, &raw))
		require.Equal(t, want, raw.Module(), text)
	}
}
