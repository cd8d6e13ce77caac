package form

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/testenv"
)

// Once the network has been repaired, the cluster is whole within a time that depends on its size and its distances, but
// not on the length of the outage. No healthy connection is lost on the way.
func TestClusterHealsAsSoonAsItsNetwork(t *testing.T) {
	seedsBySize := map[int]uint64{2: 10, 3: 10, 6: 10, 20: 3, 40: 1}
	if testenv.Asked("long") {
		seedsBySize = map[int]uint64{2: 200, 3: 200, 6: 200, 20: 50, 40: 10, 100: 3, 200: 1}
	}
	for _, size := range slices.Sorted(maps.Keys(seedsBySize)) {
		t.Run(fmt.Sprint("nodes=", size), func(t *testing.T) {
			forSeeds(t, seedsBySize[size], func(t *testing.T, s *scenario) {
				s.startConnected(size)
				repair := s.breakNetwork()
				outage := pick(s, s.stretch(20*time.Second), time.Minute, 5*time.Minute) + s.upTo(10*time.Second)
				s.wait(outage / 2)
				var extraPause time.Duration
				if s.choose.IntN(3) == 0 {
					s.do("restart")
					extraPause = s.pauseForNonStrictPairs()
				}
				s.wait(outage / 2)
				repair()
				s.requireMeshWithin(s.healingTime(s.names)+extraPause, s.names)
				require.Zero(t, s.lost, s.history())
			})
		})
	}
}

// However long nodes have refused each other, they are connected soon after that ends, although no node restarts. To the rules, a
// proxy that closes its connections looks the same as a refusal.
func TestLongRefusalDoesNotDelayHealing(t *testing.T) {
	tests := map[string]struct{ failAfter, limit time.Duration }{
		"refused": {5 * time.Millisecond, 10 * time.Second},
		"stalled": {7 * time.Second, 17 * time.Second}, // a probe that has just begun must time out first
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			forSeeds(t, 40, func(t *testing.T, s *scenario) {
				s.names = expand([]string{fmt.Sprint("n1..n", pick(s, 2, 4, 10))})
				sides := s.randomSides()
				release := pick(s, "otp=24", "otp=27")
				s.do("deny", append([]string{test.failAfter.String()}, sides...)...)
				s.do("start", append(slices.Clone(s.names), release)...)
				s.wait(5*time.Minute + s.upTo(time.Minute))
				s.do("heal", sides...)
				s.requireMeshWithin(test.limit, s.names)
				require.Zero(t, s.lost, s.history())
			})
		})
	}
}

// During a partition, the network recovers several times, for long enough that a port responds, but not for a probe.
func TestBriefRecoveriesDoNotDelayHealing(t *testing.T) {
	forSeeds(t, 40, func(t *testing.T, s *scenario) {
		s.names = expand([]string{fmt.Sprint("n1..n", pick(s, 2, 4, 10))})
		split := 1 + s.choose.IntN(len(s.names)-1)
		sides := slices.Concat(s.names[:split], []string{"/"}, s.names[split:])
		s.do("start", append(slices.Clone(s.names), pick(s, "otp=24", "otp=27"))...)
		s.wait(10 * time.Second)
		s.do("distance", append([]string{"100ms"}, sides...)...)
		s.do("cut", sides...)
		s.wait(s.stretch(10 * time.Second))
		longestPause := pick(s, 3*time.Second, 10*time.Second, time.Minute)
		for range pick(s, 1, 2, 20, 20) {
			s.wait(time.Second + s.upTo(longestPause))
			s.do("heal", sides...)
			s.wait(250 * time.Millisecond)
			s.do("cut", sides...)
		}
		s.wait(3*time.Minute + s.upTo(time.Minute))
		s.do("heal", sides...)
		s.requireMeshWithin(10*time.Second, s.names)
		require.Zero(t, s.lost, s.history())
	})
}

// Links flap, nodes refuse each other, and connections are closed, all in quick succession. The last fault may then last for minutes.
// Whatever the rules have seen, the cluster is whole soon after the repair.
func TestNoHistoryDelaysHealing(t *testing.T) {
	forEachSeed(t, func(t *testing.T, s *scenario) {
		s.startConnected(pick(s, 2, 3, 4, 6))
		sides := s.randomSides()
		deny := func() { s.do("deny", append([]string{pick(s, "5ms", "7s")}, sides...)...) }
		for range 40 {
			if s.choose.IntN(8) == 0 {
				sides = s.randomSides()
			}
			switch command := pick(s, "cut", "cut", "cut", "heal", "heal", "heal", "deny", "leave"); command {
			case "deny":
				deny()
			case "leave":
				s.do(command, sides[0])
			default:
				s.do(command, sides...)
			}
			s.wait(s.upTo(pick(s, 300*time.Millisecond, 2*time.Second, s.stretch(15*time.Second))))
		}
		limit := s.convergeWithin()
		if s.choose.IntN(3) > 0 { // a lasting fault outlives the delay between joins, but a probe may still be timing out
			deny()
			s.do("leave", sides[0])
			s.wait(max(time.Minute, 2*s.tickTime) + s.upTo(2*time.Minute))
			limit = min(patientTime+s.healingTime(s.names), usualBound)
		}
		s.do("heal", slices.Concat(s.names, []string{"/"}, s.names)...)
		s.requireMeshWithin(limit, s.names)
	})
}

// randomSides returns the arguments of a command such as cut. The two sides don't always include every node.
func (s *scenario) randomSides() []string {
	names := slices.Clone(s.names)
	s.choose.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	split := 1 + s.choose.IntN(len(names)-1)
	return slices.Concat(names[:pick(s, 1, split)], []string{"/"}, names[split:pick(s, split+1, len(names))])
}

func pick[T any](s *scenario, choices ...T) T { return choices[s.choose.IntN(len(choices))] }

// upTo returns a random duration below the limit.
func (s *scenario) upTo(limit time.Duration) time.Duration {
	return time.Duration(s.choose.Int64N(limit.Milliseconds())) * time.Millisecond
}

// startConnected starts a cluster that is already whole. Its nodes may be distant, and some or all of them may be non-strict.
func (s *scenario) startConnected(size int) {
	s.names = expand([]string{fmt.Sprint("n1..n", size)})
	if s.choose.IntN(3) > 0 {
		s.spread(s.names)
		s.tls = pick(s, false, true)
	}
	nonStrict := pick(s, 0, 0, size/2, size)
	s.do("start", append(slices.Clone(s.names[:nonStrict]), "otp=24")...)
	s.do("start", s.names[nonStrict:]...)
	s.connectAll(s.names)
}

// connectAll connects nodes that have just been started, before the Go nodes find them.
func (s *scenario) connectAll(names []string) {
	s.wait(time.Millisecond)
	for i, a := range names {
		for _, b := range names[:i] {
			s.link(s.nodes[a], s.nodes[b])
		}
	}
	s.wait(5 * time.Second)
}

// breakNetwork causes a random outage, and returns a function that repairs the network.
func (s *scenario) breakNetwork() (repair func()) {
	names := slices.Clone(s.names)
	s.choose.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	slash := []string{"/"}
	split := 1 + s.choose.IntN(len(names)-1)
	roundTrips := maps.Clone(s.roundTrips)
	switch s.choose.IntN(4) {
	case 0, 1: // a partition
		s.do("cut", slices.Concat(names[:split], slash, names[split:])...)
	case 2: // a firewall keeps a restarted node from some members
		s.do("cut", slices.Concat(names[:1], slash, names[split:])...)
		s.reboot(names[0])
	default: // the link of a restarted node is congested
		roundTrip := 500*time.Millisecond + s.upTo(700*time.Millisecond)
		s.do("distance", slices.Concat([]string{roundTrip.String()}, names[:1], slash, names[1:])...)
		s.reboot(names[0])
	}
	return func() {
		s.roundTrips = roundTrips
		s.do("heal", slices.Concat(names, slash, names)...)
	}
}

func (s *scenario) reboot(name string) {
	s.do("kill", name)
	s.wait(time.Second)
	s.do("start", name, fmt.Sprint("otp=", s.nodes[name].release))
}

// requireHealing fails unless the named nodes are all connected soon. Call it when the network has been repaired.
func (s *scenario) requireHealing(names []string) { s.requireMeshWithin(s.healingTime(names), names) }

// healingTime returns how long the named nodes may take to connect after a single outage.
func (s *scenario) healingTime(names []string) time.Duration {
	var longest time.Duration
	for _, roundTrip := range s.roundTrips {
		longest = max(longest, roundTrip)
	}
	// Locally, the next attempt is due within a second, unless a recent loss makes the rules wait for half of net_ticktime. A distant
	// pair may time out before it gets a longer limit, and a large cluster needs several windows of probes.
	handshakes := time.Duration(12 + len(names)/10)
	handshake := (epmdTrips + portTrips + tlsTrips + handshakeTrips) * longest
	limit := 6*time.Second + handshakes*handshake
	if untilStable := s.lastLoss.Add(s.tickTime / 2).Sub(s.now); untilStable > 4*time.Second {
		// With a long net_ticktime, the outage may end while a group is still splitting. Its pairs then reconnect in a few waves.
		return limit + untilStable + 4*time.Second
	}
	return limit
}

// pauseForNonStrictPairs returns how much more than a second the next attempt may be away, if a Go node starts during the current
// outage. The package comment allows 20 ms for each blocked pair if all nodes are non-strict.
func (s *scenario) pauseForNonStrictPairs() time.Duration {
	var pause time.Duration
	for i, a := range s.names {
		if !s.nodes[a].nonStrict {
			return 0
		}
		for _, b := range s.names[:i] {
			if s.cut[[2]string{a, b}] {
				pause += 20 * time.Millisecond
			}
		}
	}
	return max(0, pause-time.Second)
}

// requireMeshWithin fails unless the named nodes are all connected to each other within the limit.
func (s *scenario) requireMeshWithin(limit time.Duration, names []string) {
	isIncomplete := func(name string) bool { return len(s.nodes[name].sees) != len(names)-1 }
	for end := s.now.Add(limit); s.now.Before(end); {
		s.wait(100 * time.Millisecond)
		if !slices.ContainsFunc(names, isIncomplete) {
			return
		}
	}
	require.FailNow(s.t, fmt.Sprintf("the cluster isn't whole after %v: %s", limit, s.groups()), s.history())
}
