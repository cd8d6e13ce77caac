package etf

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestPairsOfMapsAreSorted(t *testing.T) {
	// Keys of these parts share prefixes, and differ only after the bits that are sorted first.
	parts := rapid.SliceOf(rapid.SampledFrom([]string{"\x00", "a", "b", "\xff", "a long prefix"}))
	rapid.Check(t, func(t *rapid.T) {
		prefix := rapid.String().Draw(t, "prefix")
		requireSorted(t, rapid.Map(parts, func(parts []string) string { return prefix + strings.Join(parts, "") }))
		requireSorted(t, rapid.Int64())
		requireSorted(t, rapid.Int8())
		requireSorted(t, rapid.Uint64())
	})
}

func requireSorted[K cmp.Ordered](t *rapid.T, key *rapid.Generator[K]) {
	m := make(map[K]int)
	for i := range rapid.IntRange(0, 6*smallMap).Draw(t, "size") {
		m[key.Draw(t, "key")] = i
	}
	var keys []K
	for key, value := range sortedPairs(reflect.ValueOf(m)) {
		keys = append(keys, key.Interface().(K))
		require.Equal(t, m[key.Interface().(K)], value.Interface())
	}
	require.Equal(t, slices.Sorted(maps.Keys(m)), keys)
}

func TestLargeMapKeepsKeysWithoutAnOrder(t *testing.T) {
	floats, tuples := make(map[float64]int), make(map[[2]int]int)
	for i := range 2 * smallMap {
		floats[float64(i)/2], tuples[[2]int{i, 1000}] = i, i
	}
	for _, sent := range []any{floats, tuples} {
		got := reflect.New(reflect.TypeOf(sent))
		require.NoError(t, Convert(sent, got.Interface()))
		require.Equal(t, sent, got.Elem().Interface())
	}
}
