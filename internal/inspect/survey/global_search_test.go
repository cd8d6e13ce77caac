package survey

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// nameTable maps the key of each global name to the hash of its entry.
type nameTable map[int64]int64

func randomNames(count int) nameTable {
	r := rand.New(rand.NewPCG(1, 0))
	table := nameTable{}
	for len(table) < count {
		table[int64(r.Uint32())] = int64(r.Uint32())
	}
	return table
}

// search does what the Erlang programs do for the first two steps of a comparison. It returns the suspects, and how many hashes
// the nodes have listed.
func search(tables map[string]nameTable, sees func(node string) []string) (keys []int64, hashes int) {
	summaries := map[string]*digests{}
	for node, table := range tables {
		summaries[node] = &digests{Sees: sees(node), Count: len(table), Sums: make([]int64, bucketCount)}
		for key, hash := range table {
			summaries[node].Sums[key%bucketCount] += hash
		}
	}
	differing := differingBuckets(summaries)
	listed := map[string]*[]nameHash{}
	for node, table := range tables {
		var isWanted [bucketCount]bool
		for _, b := range differing {
			isWanted[b.index] = isWanted[b.index] || slices.Contains(b.nodes, node)
		}
		var list []nameHash
		for key, hash := range table {
			if isWanted[key%bucketCount] {
				list = append(list, nameHash{key, hash})
			}
		}
		listed[node] = &list
		hashes += len(list)
	}
	return suspects(differing, listed), hashes
}

func TestSearchFindsDifferencesAmongManyNames(t *testing.T) {
	all := func(string) []string { return []string{"a", "b", "c", "d"} }
	names := randomNames(100000)
	key := slices.Min(slices.Collect(maps.Keys(names)))
	with := func(d nameTable) map[string]nameTable {
		return map[string]nameTable{"a": names, "b": names, "c": names, "d": d}
	}

	keys, hashes := search(with(names), all)
	require.Empty(t, keys)
	require.Zero(t, hashes)

	lacking := maps.Clone(names)
	delete(lacking, key)
	keys, hashes = search(with(lacking), all)
	require.Equal(t, []int64{key}, keys)
	require.Less(t, hashes, 1000, "only one bucket of two nodes is listed")

	keys, hashes = search(with(nameTable{key: 7}), all)
	require.Len(t, keys, maxSuspects)
	require.Equal(t, key, keys[0], "the name with two processes comes before those that d lacks")
	require.Equal(t, len(names)+1, hashes)
}

func TestSearchDoesNotCompareSeparateClusters(t *testing.T) {
	peers := map[string][]string{"a": {"b"}, "b": {"a"}, "c": {"d", "go"}, "d": {"c"}}
	tables := map[string]nameTable{"a": {1: 1}, "b": {1: 1}, "c": {1: 2, 5: 5}, "d": {1: 2}}
	keys, _ := search(tables, func(node string) []string { return peers[node] })
	require.Equal(t, []int64{5}, keys)
}

func TestSearchLimitsWhatOneNodeLists(t *testing.T) {
	huge := &digests{Sees: []string{"b"}, Count: 1000000, Sums: slices.Repeat([]int64{1}, bucketCount)}
	differing := differingBuckets(map[string]*digests{"a": huge, "b": {Sums: make([]int64, bucketCount)}})
	require.InEpsilon(t, maxListedPerNode, len(differing)*huge.Count/bucketCount, 0.05)
}
