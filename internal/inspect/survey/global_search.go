package survey

import (
	"maps"
	"math/rand/v2"
	"slices"

	"gonode/internal/inspect/health"
)

const (
	bucketCount = 256

	// These limit the hashes that one comparison requests. If there are more, it chooses buckets at random.
	maxListed        = 1000000
	maxListedPerNode = 150000 // about 7 MB on the node
)

// nameHash is an element of the result of global_hashes.erl: the key of a name, and a hash of the name and its process.
type nameHash [2]int64

// A bucket is a part of the global names that differs between connected nodes.
type bucket struct {
	index int64
	nodes []string // one for each version of the bucket
}

// differingBuckets returns the buckets whose hashes should be listed.
func differingBuckets(summaries map[string]*digests) (differing []bucket) {
	clusters := clustersOf(summaries)
	listed := map[string]int{}
	total := 0
	for _, index := range rand.Perm(bucketCount) {
		for _, cluster := range clusters {
			versions := map[int64]string{}
			for _, node := range cluster {
				versions[summaries[node].Sums[index]] = node
			}
			if len(versions) == 1 {
				continue
			}
			b := bucket{index: int64(index), nodes: slices.Collect(maps.Values(versions))}
			differing = append(differing, b)
			for _, node := range b.nodes {
				size := summaries[node].Count / bucketCount
				listed[node] += size
				total += size
				if listed[node] > maxListedPerNode || total > maxListed {
					return differing
				}
			}
		}
	}
	return differing
}

// clustersOf groups the nodes that are connected to each other, directly or not. The names of separate clusters always differ.
func clustersOf(summaries map[string]*digests) [][]string {
	return health.Components(sortedKeys(summaries), func(node string) []string { return summaries[node].Sees })
}

// suspects returns up to maxSuspects keys whose hashes differ between the nodes of a bucket. Names with several processes come
// first, because a node that has one of those may also lack thousands of others. The choice is otherwise random, so that names that
// change quickly can't hide one that lasts.
func suspects(differing []bucket, listed map[string]*[]nameHash) []int64 {
	type part struct {
		node  string
		index int64
	}
	sums := map[part]map[int64]int64{} // by key, which several names can share
	for node, hashes := range listed {
		for _, h := range *hashes {
			key, hash := h[0], h[1]
			p := part{node, key % bucketCount}
			if sums[p] == nil {
				sums[p] = map[int64]int64{}
			}
			sums[p][key] += hash
		}
	}
	var duplicates, lacking []int64
	for _, b := range differing {
		var versions []map[int64]int64
		for _, node := range b.nodes {
			if listed[node] != nil {
				versions = append(versions, sums[part{node, b.index}])
			}
		}
		changed, absent := compareVersions(versions)
		duplicates = append(duplicates, changed...)
		lacking = append(lacking, absent...)
	}
	keys := slices.Concat(duplicates, lacking)
	return keys[:min(len(keys), maxSuspects)]
}

// compareVersions returns the keys that have different values in the versions, and the other keys that some versions lack.
func compareVersions(versions []map[int64]int64) (changed, absent []int64) {
	values := map[int64][]int64{}
	for _, version := range versions {
		for key, value := range version {
			values[key] = append(values[key], value)
		}
	}
	for key, all := range values {
		switch {
		case slices.Min(all) != slices.Max(all):
			changed = append(changed, key)
		case len(all) < len(versions):
			absent = append(absent, key)
		}
	}
	return changed, absent
}
