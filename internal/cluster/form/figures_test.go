package form

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/testenv"
)

// TestDistantFigures logs the simulated figures in integration/bench/README.md, and the ages of probes in the package comment.
// That takes minutes, so without GONODE_TEST=cost, each scenario runs once, with at most 24 nodes.
func TestDistantFigures(t *testing.T) {
	tests := []struct {
		name  string
		size  int
		seeds uint64
		begin func(*scenario) // returns at the moment from which the time counts
	}{
		{"start", 100, 20, (*scenario).startWorldwide},
		{"add", 220, 20, (*scenario).addTwentyWorldwide},
		{"heal", 200, 20, (*scenario).healRandomRegions},
		{"heal_at_400ms", 200, 20, (*scenario).healFarthestRegions},
		{"heal", 6, 200, (*scenario).healRandomRegions},
		{"grow_at_300ms", 12, 2000, func(s *scenario) { s.grow(300 * time.Millisecond) }},
		{"grow_at_400ms", 12, 2000, func(s *scenario) { s.grow(400 * time.Millisecond) }},
	}
	for _, test := range tests {
		if !testenv.Listed("cost") {
			test.size = min(test.size, 24)
			test.seeds = 1
		}
		t.Run(fmt.Sprintf("%s,nodes=%d", test.name, test.size), func(t *testing.T) {
			forSeeds(t, test.seeds, func(t *testing.T, s *scenario) {
				s.names = expand([]string{fmt.Sprint("n1..n", test.size)})
				s.tls = pick(s, false, true)
				test.begin(s)
				began := s.now
				s.requireMeshWithin(3*time.Minute, s.names)
				require.Zero(t, s.lost, s.history())
				t.Logf("%s, %d nodes: whole after %.1f s, oldest probe %.1f s",
					test.name, test.size, s.now.Sub(began).Seconds(), s.oldestProbe.Seconds())
			})
		})
	}
}

func (s *scenario) startWorldwide() {
	s.spreadWorldwide(s.names)
	s.do("start", s.names...)
}

func (s *scenario) addTwentyWorldwide() {
	s.spreadWorldwide(s.names)
	s.do("start", s.names[20:]...)
	s.connectAll(s.names[20:])
	s.do("start", s.names[:20]...)
}

func (s *scenario) healRandomRegions() {
	s.spread(s.names)
	s.cutAndHeal()
}

// healFarthestRegions makes each half a region, and puts the Go node into the first one.
func (s *scenario) healFarthestRegions() {
	half := len(s.names) / 2
	s.separate(append(slices.Clone(s.names[:half]), goNodes), s.names[half:], promisedRoundTrip)
	s.cutAndHeal()
}

// cutAndHeal starts a whole cluster, splits it in half, and repairs the network once the connections have timed out.
func (s *scenario) cutAndHeal() {
	s.do("start", s.names...)
	s.connectAll(s.names)
	sides := slices.Insert(slices.Clone(s.names), len(s.names)/2, "/")
	s.do("cut", sides...)
	s.wait(2*s.tickTime + s.upTo(10*time.Second))
	s.do("heal", sides...)
}

// grow starts the nodes one after the other, in two regions.
func (s *scenario) grow(roundTrip time.Duration) {
	regions := s.assignRegions(s.names, 2)
	s.separate(regions[0], regions[1], roundTrip)
	longestPause := pick(s, time.Second, 2*time.Second, 4*time.Second)
	for _, name := range s.names {
		s.wait(s.upTo(longestPause))
		s.do("start", name)
	}
}
