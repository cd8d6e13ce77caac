package etf

import (
	"bytes"
	"math"
	"math/big"
	"slices"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

// Error messages show only the beginning of a received term, so the rest of a large term must not be formatted at all.
func TestFormatElixirStopsAtLimit(t *testing.T) {
	const size = 20_000
	pairs := make(Map, size)
	for i := range pairs {
		pairs[i] = Pair{int64(i), int64(i)}
	}
	for name, term := range map[string]any{
		"bytes":      make([]byte, size),
		"text":       bytes.Repeat([]byte("ä#{"), size),
		"bit string": BitString{Bytes: make([]byte, size), Bits: 1},
		"charlist":   printableList(size),
		"list":       slices.Repeat(List{int64(1)}, size),
		"keywords":   slices.Repeat(List{Tuple{gen.Atom("a"), int64(1)}}, size),
		"map":        pairs,
		"record":     Record{Module: "m", Name: "r", Fields: []Field{{Name: "f", Value: make([]byte, size)}}},
	} {
		whole := FormatElixir(term, math.MaxInt)
		for _, max := range []int{5, 80, 81} {
			p := elixirPrinter{output{max: max, comma: ", "}}
			p.term(term, maxElixirDepth)
			require.Less(t, len(p.buf), 1000, name)
			require.Equal(t, whole[:max], string(p.buf)[:max], name)
		}
	}
	require.Equal(t, "#Integer<1000001 bits>", FormatElixir(new(big.Int).Lsh(big.NewInt(1), 1_000_000), 80))
	require.Equal(t, "...", FormatElixir(Tuple{}, -1))
}

// counted is a term that counts how often it is printed.
type counted struct{ times *int }

func (c counted) ElixirSyntax() string {
	*c.times++
	return "x"
}

// If keys were formatted once for sorting and again for output, each level of maps used as keys would double the time.
func TestFormatElixirPrintsKeysOnce(t *testing.T) {
	var times int
	var term any = counted{&times}
	for range 12 {
		term = Map{{term, int64(1)}, {int64(2), int64(3)}}
	}
	FormatElixir(term, 80)
	require.Equal(t, 1, times)
}
