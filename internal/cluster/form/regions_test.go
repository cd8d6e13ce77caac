package form

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/testenv"
)

// promisedRoundTrip is the longest round trip that docs/forming.md promises to work.
const promisedRoundTrip = 400 * time.Millisecond

// spread puts the named nodes and the Go nodes into random regions, which are up to promisedRoundTrip apart.
func (s *scenario) spread(names []string) {
	regions := s.assignRegions(names, 2+s.choose.IntN(4))
	for i, here := range regions {
		for _, there := range regions[:i] {
			s.separate(here, there, promisedRoundTrip/20*time.Duration(1+s.choose.IntN(20)))
		}
	}
}

// assignRegions divides the named nodes and the Go nodes at random into that many regions.
func (s *scenario) assignRegions(names []string, count int) [][]string {
	regions := make([][]string, count)
	for _, name := range append(slices.Clone(names), goNodes) {
		i := s.choose.IntN(count)
		regions[i] = append(regions[i], name)
	}
	return regions
}

func (s *scenario) separate(here, there []string, roundTrip time.Duration) {
	s.do("distance", slices.Concat([]string{roundTrip.String()}, here, []string{"/"}, there)...)
}

func TestDistantClusterFormsGrowsAndHeals(t *testing.T) {
	for _, size := range []int{2, 6, 20} {
		for _, tls := range []bool{false, true} {
			t.Run(fmt.Sprintf("nodes=%d,tls=%t", size, tls), func(t *testing.T) {
				forEachSeed(t, func(t *testing.T, s *scenario) {
					s.tls = tls
					names := expand([]string{fmt.Sprint("n1..n", size)})
					s.spread(names)
					s.do("start", names[1:]...)
					s.requireMeshWithin(usualBound, names[1:])
					s.do("start", names[0])
					s.requireMeshWithin(usualBound, names)
					s.wait(10 * time.Second)

					split := 1 + s.choose.IntN(size-1)
					sides := slices.Concat(names[:split], []string{"/"}, names[split:])
					s.do("cut", sides...)
					s.wait(s.stretch(20*time.Second) + time.Duration(s.choose.IntN(2000))*time.Millisecond)
					s.do("heal", sides...)
					s.requireHealing(names)
					require.Zero(t, s.lost, s.history())
				})
			})
		}
	}
}

// sixRegions has plausible round trips between regions on five continents, in milliseconds.
var sixRegions = [][]time.Duration{{}, {65}, {90, 150}, {230, 175, 160}, {200, 140, 280, 95}, {120, 180, 200, 300, 300}}

// spreadWorldwide puts each of the named nodes, and the Go nodes, into a random one of sixRegions.
func (s *scenario) spreadWorldwide(names []string) {
	regions := s.assignRegions(names, len(sixRegions))
	for i, here := range regions {
		for j, there := range regions[:i] {
			s.separate(here, there, sixRegions[i][j]*time.Millisecond)
		}
	}
}

func TestLargeDistantClusterStartsAtOnce(t *testing.T) {
	forSeeds(t, 1, func(t *testing.T, s *scenario) {
		names := expand([]string{"n1..n100"})
		s.spreadWorldwide(names)
		s.do("start", names...)
		s.requireMeshWithin(30*time.Second, names)
		require.Zero(t, s.lost, s.history())
	})
}

// Each step of a deployment adds 20 nodes, waits for them to join, and then stops 20 old ones.
func TestRollingDeploymentAcrossRegions(t *testing.T) {
	const step = 20
	stepsBySize := map[int]int{100: 2}
	if testenv.Asked("long") {
		stepsBySize = map[int]int{100: 5, 200: 1}
	}
	for size, steps := range stepsBySize {
		t.Run(fmt.Sprint("nodes=", size), func(t *testing.T) {
			forSeeds(t, 1, func(t *testing.T, s *scenario) {
				names := expand([]string{fmt.Sprint("n1..n", size+steps*step)})
				s.spreadWorldwide(names)
				s.do("start", names[:size]...)
				s.connectAll(names[:size])
				for ; len(names) > size; names = names[step:] {
					s.do("start", names[size:size+step]...)
					s.requireMeshWithin(40*time.Second, names[:size+step])
					s.do("stop", names[:step]...)
					s.wait(2 * time.Second)
					s.do("gone", names[:step]...)
				}
				require.Zero(t, s.lost, s.history())
			})
		})
	}
}

// Slow nodes on one local network get no more probes at once because the Go node is far from all of them, or because their round
// trips differ a little.
func TestLocalClusterIsPacedAlikeFromAnywhere(t *testing.T) {
	for _, distance := range []time.Duration{0, 200 * time.Millisecond} {
		s := &scenario{world: newWorld(), t: t}
		names := expand([]string{"n1..n36"})
		s.separate(names[:18], []string{goNodes}, distance)
		s.separate(names[18:], []string{goNodes}, distance+2*time.Millisecond)
		s.do("speed", "60")
		s.do("start", names...)
		s.requireMeshWithin(usualBound, names)
		require.LessOrEqual(t, s.mostProbed, 2*minPairs, "the Go node is %v away", distance)
	}
}
