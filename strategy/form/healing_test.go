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
	seedsBySize := map[int]uint64{2: 30, 3: 30, 6: 30, 20: 6, 40: 3}
	if testenv.Asked("long") {
		seedsBySize = map[int]uint64{2: 200, 3: 200, 6: 200, 20: 50, 40: 10, 100: 3, 200: 1}
	}
	for _, size := range slices.Sorted(maps.Keys(seedsBySize)) {
		t.Run(fmt.Sprint("nodes=", size), func(t *testing.T) {
			forSeeds(t, seedsBySize[size], func(t *testing.T, s *scenario) {
				s.startConnected(size)
				repair := s.breakNetwork()
				outage := pick(s, 20*time.Second, time.Minute, 5*time.Minute) + s.upTo(10*time.Second)
				s.wait(outage / 2)
				if s.choose.IntN(3) == 0 {
					s.do("restart")
				}
				s.wait(outage / 2)
				repair()
				s.requireHealing(s.names)
				require.Zero(t, s.lost, s.history())
			})
		})
	}
}

// During a partition, the network recovers a few times, for long enough that a port responds, but not for a probe.
func TestBriefRecoveriesDoNotDelayHealing(t *testing.T) {
	forSeeds(t, 30, func(t *testing.T, s *scenario) {
		s.names = expand([]string{fmt.Sprint("n1..n", pick(s, 2, 4, 10))})
		split := 1 + s.choose.IntN(len(s.names)-1)
		sides := slices.Concat(s.names[:split], []string{"/"}, s.names[split:])
		s.do("start", append(slices.Clone(s.names), pick(s, "otp=24", "otp=27"))...)
		s.wait(10 * time.Second)
		s.do("distance", append([]string{"100ms"}, sides...)...)
		s.do("cut", sides...)
		for range pick(s, 1, 2, 10) {
			s.wait(time.Minute + s.upTo(time.Second))
			s.do("heal", sides...)
			s.wait(250 * time.Millisecond)
			s.do("cut", sides...)
		}
		s.wait(3 * time.Minute)
		s.do("heal", sides...)
		s.requireHealing(s.names)
		require.Zero(t, s.lost, s.history())
	})
}

func pick[T any](s *scenario, choices ...T) T { return choices[s.choose.IntN(len(choices))] }

// upTo returns a random duration below the limit.
func (s *scenario) upTo(limit time.Duration) time.Duration {
	return time.Duration(s.choose.Int64N(limit.Milliseconds())) * time.Millisecond
}

// startConnected starts a cluster that is already whole. Its nodes may be distant, and some or all of them may be lenient.
func (s *scenario) startConnected(size int) {
	s.names = expand([]string{fmt.Sprint("n1..n", size)})
	if s.choose.IntN(3) > 0 {
		s.spread(s.names)
		s.tls = pick(s, false, true)
	}
	lenient := pick(s, 0, 0, size/2, size)
	s.do("start", append(slices.Clone(s.names[:lenient]), "otp=24")...)
	s.do("start", s.names[lenient:]...)
	s.wait(time.Millisecond)
	for i, a := range s.names {
		for _, b := range s.names[:i] {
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
func (s *scenario) requireHealing(names []string) {
	var longest time.Duration
	for _, roundTrip := range s.roundTrips {
		longest = max(longest, roundTrip)
	}
	// Locally, the next attempt is due within a second, unless a recent loss makes the rules wait for half of net_ticktime. A distant
	// pair may time out before it gets a longer limit, and a large cluster needs several windows of probes.
	handshakes := time.Duration(12 + len(names)/10)
	handshake := (epmdTrips + portTrips + tlsTrips + handshakeTrips) * longest
	s.requireMeshWithin(6*time.Second+handshakes*handshake, names)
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
