package etf

import (
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMaxMemoryLimitsDecodedValues(t *testing.T) {
	const limit = 1 << 20
	type wide struct{ Values [100]int }
	for name, tt := range map[string]struct {
		element any
		target  func() any
		fits    int // a number of elements that takes about half of the limit
	}{
		"integers as terms":   {7, func() any { return new(any) }, 30_000},
		"tuples as terms":     {Tuple{}, func() any { return new(any) }, 10_000},
		"integers":            {1000, func() any { return new([]int64) }, 60_000},
		"interfaces":          {Tuple{}, func() any { return new([]any) }, 10_000},
		"structs":             {Map{}, func() any { return new([]wide) }, 600},
		"pointers to structs": {Map{}, func() any { return new([]*wide) }, 600},
		"maps":                {Map{{"a", 1}}, func() any { return new([]map[string]any) }, 1500},
		"a mismatch":          {7, func() any { return new(map[int]int) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			list := func(elements int) Raw {
				data, err := new(Encoder).AppendTerm(nil, slices.Repeat(List{tt.element}, elements))
				require.NoError(t, err)
				return (&Decoder{MaxMemory: limit}).Raw(data)
			}
			require.NoError(t, list(tt.fits).Unmarshal(tt.target()))

			long := list(max(4*tt.fits, 200_000))
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			err := long.Unmarshal(tt.target())
			runtime.ReadMemStats(&after)
			require.ErrorAs(t, err, new(*ValueError))
			require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(3*limit))
			if tt.fits > 0 {
				require.ErrorContains(t, list(4*tt.fits).Unmarshal(tt.target()), "more than 1048576 bytes of memory")
			}
		})
	}
}

func TestMaxMemoryStopsInAListOfSmallIntegers(t *testing.T) {
	row := append([]byte{tagString, 0x0f, 0xa0}, make([]byte, 4000)...)
	data := slices.Concat([]byte{tagList, 0, 0, 0, 100}, slices.Repeat(row, 100), []byte{tagNil})
	var rows [][]int
	require.ErrorContains(t, (&Decoder{MaxMemory: 1 << 20}).unmarshal(data, &rows), "too large")
}

func TestLargeElementsAtTheStartDoNotMultiplyTheOutput(t *testing.T) {
	list := make([]string, 100_000)
	for i := range sampleSize {
		list[i] = string(make([]byte, 300))
	}
	data, err := Marshal(list)
	require.NoError(t, err)
	require.Less(t, cap(data), 2*len(data))
}
