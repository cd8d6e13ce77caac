package form

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/testenv"
)

// This test partitions the network, heals it and restarts nodes at random. No request may cause OTP's global to
// disconnect a healthy node, and the nodes must end up in one cluster.
func TestClusterRecoversFromRandomFaults(t *testing.T) {
	forEachSeed(t, func(t *testing.T, s *scenario) {
		s.start("t", "n1..n8")
		s.injectFaults(30)
		s.wait(s.convergeWithin())
		require.Equal(t, "8*", s.groups(), s.history())
		s.requireNoAvoidableLoss()
	})
}

// The same holds if the nodes have allow lists, or can't make half a handshake. None of them logs an alias as an intruder.
func TestRestrictedClusterRecoversFromRandomFaults(t *testing.T) {
	for _, keys := range []string{"allow=n1..n8", "allow=n1..n8 tls=mutual", "module=custom", "module=changed"} {
		t.Run(keys, func(t *testing.T) {
			forSeeds(t, 3, func(t *testing.T, s *scenario) {
				s.keys = strings.Fields(keys)
				s.start("t", "n1..n8")
				s.injectFaults(30)
				s.wait(s.convergeWithin())
				require.Equal(t, "8*", s.groups(), s.history())
				s.requireNoAvoidableLoss()
				require.Zero(t, s.intruders, s.history())
			})
		})
	}
}

// If the faults are far enough apart, none of them strikes during a join. The same then holds at a distance, where a join
// rests on older probes, and the cluster is whole as soon as after a single outage.
func TestClusterRecoversPromptlyFromSeparateFaults(t *testing.T) {
	forEachSeed(t, func(t *testing.T, s *scenario) {
		s.minPause = s.stretch(20 * time.Second)
		if s.choose.IntN(4) > 0 {
			s.spread(expand([]string{"n1..n8"}))
		}
		s.start("t", "n1..n8")
		s.injectFaults(min(30, int(20*time.Minute/s.minPause))) // long pauses take long to simulate
		s.requireHealing(s.names)
		s.wait(time.Minute)
		require.Zero(t, s.lost, s.history())
	})
}

// Members fall silent and return, while nodes start, restart and stop, and the Go nodes restart too. Each new node joins a responding
// member within seconds. None is told that it is first, or has joined, while it is apart from the cluster.
func TestNewNodesJoinDespiteSilentMembers(t *testing.T) {
	forSeeds(t, 10, func(t *testing.T, s *scenario) {
		s.do("gonodes", pick(s, "1", "2"))
		s.do("start", "service", "go=true")
		s.start("t", "n1..n6")
		for round := range 5 {
			s.choose.Shuffle(len(s.names), func(i, j int) { s.names[i], s.names[j] = s.names[j], s.names[i] })
			anchor, restarted, stopped := s.names[0], s.names[1], s.names[2]
			silent := slices.Clone(s.names[3 : 4+s.choose.IntN(3)])
			s.do(pick(s, "silence", "freeze"), silent...)
			newNodes := []string{fmt.Sprint("x", round), fmt.Sprint("y", round)}
			switch s.choose.IntN(5) {
			case 0:
				s.do("restart")
			case 1:
				s.do("kill", restarted)
				s.wait(minBootTime)
				s.names = slices.Delete(s.names, 1, 2)
				newNodes = append(newNodes, restarted)
			case 2:
				s.after(s.upTo(5*time.Second), func() { s.kill(s.nodes[stopped], false) })
				s.names = slices.Delete(s.names, 2, 3)
			case 3:
				s.do("timeout", silent...)
				s.do("gone", silent...)
				s.do("restart")
			}
			s.do("start", append(newNodes, "awaits=true")...)
			s.names = append(s.names, newNodes...)
			s.wait(0)
			s.requireJoinWithin(12*time.Second, newNodes, s.nodes[anchor])

			s.wait(s.upTo(20 * time.Second))
			s.do("resume", silent...)
			s.do("listed", silent...)
			s.do("back", silent...)
			s.wait(s.convergeWithin())
			require.Len(t, s.nodes[anchor].sees, len(s.names)-1, s.history())
		}
		require.Zero(t, s.lost, s.history())
	})
}

// requireJoinWithin lets new nodes wait for the cluster, as their applications would.
func (s *scenario) requireJoinWithin(limit time.Duration, newNodes []string, member *beam) {
	for end := s.now.Add(limit); s.now.Before(end); s.wait(100 * time.Millisecond) {
		for _, name := range newNodes {
			n := s.nodes[name]
			if n.hasJoined {
				continue
			}
			if s.await(n); n.hasJoined {
				require.True(s.t, n.isUp(member), "%s goes on without the cluster at %v\n%s", name, s.now, s.history())
			}
		}
	}
	for _, name := range newNodes {
		require.True(s.t, s.nodes[name].hasJoined, "%s is still waiting\n%s", name, s.history())
	}
}

// The same faults never make the rules connect one topology to another.
func TestTopologiesStayApartUnderRandomFaults(t *testing.T) {
	forEachSeed(t, func(t *testing.T, s *scenario) {
		s.start("a", "a1..a3")
		s.start("b", "b1..b3")
		s.start("c", "c1..c2")
		s.injectFaults(30)
		s.wait(s.convergeWithin())
		require.Equal(t, "a1+a2+a3 b1+b2+b3 c1+c2", s.groups(), s.history())
		s.requireNoAvoidableLoss()
	})
}

// A call has connected topology a to another topology, or to an unformed node. Each topology still ends up in one cluster
// without a lost connection, and topology c stays apart.
func TestConnectedTopologiesRecoverFromRandomFaults(t *testing.T) {
	for _, caller := range []string{"b1", "unformed"} {
		t.Run(caller, func(t *testing.T) {
			forEachSeed(t, func(t *testing.T, s *scenario) {
				s.minPause = time.Second // no rule can foresee that a node leaves while it is being joined
				s.start("a", "a1..a3")
				s.start("b", "b1..b3")
				s.start("c", "c1..c2")
				s.start("", "unformed")
				s.do("connect", caller, "a1")
				s.injectFaults(30)
				s.wait(s.convergeWithin())
				for topology, members := range map[string]int{"a": 3, "b": 3, "c": 2} {
					status := s.rules[0].Status(topology)
					require.Equal(t, members, status.Members, s.history())
					require.Equal(t, 1, status.Clusters, s.history())
				}
				require.Empty(t, s.rules[0].Skipped(), s.history())
				require.Contains(t, strings.Fields(s.groups()), "c1+c2", s.history())
				s.requireNoAvoidableLoss()
			})
		})
	}
}

// scenario runs random commands in a world.
type scenario struct {
	*world
	t      *testing.T
	choose *rand.Rand
	names  []string
	done   []string
	keys   []string // for each node that start and injectFaults start

	clusters int // how many nodes have booted without a member as their peer

	minPause time.Duration // the shortest time between two faults
}

var seedsFlag = flag.Uint64("seeds", 0, "the number of seeds for each simulation")

func forEachSeed(t *testing.T, test func(*testing.T, *scenario)) {
	seeds := uint64(10)
	if testenv.Asked("long") {
		seeds = 200
	}
	forSeeds(t, seeds, test)
}

// forSeeds runs a test with the given number of seeds, unless the flag -seeds overrides it.
func forSeeds(t *testing.T, count uint64, test func(*testing.T, *scenario)) {
	for _, seed := range testenv.Seeds(t, cmp.Or(*seedsFlag, count)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			s := &scenario{world: newWorld(), t: t, choose: rand.New(rand.NewPCG(seed, 0))}
			s.do("ticktime", pick(s, "8s", "60s"))
			test(t, s)
		})
	}
}

func (s *scenario) do(command string, args ...string) {
	s.done = append(s.done, fmt.Sprintf("%v %s %s", s.now.Format("04:05.000"), command, strings.Join(args, " ")))
	_, err := s.run(command, args)
	require.NoError(s.t, err)
}

func (s *scenario) history() string { return strings.Join(s.done, "\n") }

func (s *scenario) wait(d time.Duration) { s.runUntil(s.now.Add(d)) }

// stretch converts a duration that suits a net_ticktime of 8 seconds to the scenario's, so that a fault has the same effect.
func (s *scenario) stretch(d time.Duration) time.Duration {
	return (d * (s.tickTime / time.Second) / 8).Truncate(time.Millisecond)
}

// requireNoAvoidableLoss fails if global has closed a healthy connection, unless a fault struck too late for the rules to notice.
func (s *scenario) requireNoAvoidableLoss() {
	require.Zero(s.t, s.lost-s.excused, s.history())
}

// start starts the nodes of a topology, and gives them time to form a cluster.
func (s *scenario) start(topology, pattern string) {
	names := expand([]string{pattern})
	s.names = append(s.names, names...)
	s.do("start", slices.Concat(names, s.keys, []string{"topology=" + topology})...)
	s.wait(time.Second)
}

// minBootTime is less than a real node needs to start. A node that restarted in no time would answer probes before its peers
// had reported its death, and the rules would take it for a node that is still connected to them.
const minBootTime = 20 * time.Millisecond

// injectFaults causes that many random faults. It then heals the network.
func (s *scenario) injectFaults(count int) {
	names := s.names
	slash := []string{"/"}
	for range count {
		s.wait(s.minPause + s.upTo(pick(s, 20*time.Second, s.stretch(20*time.Second))))
		s.choose.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		split := 1 + s.choose.IntN(len(names)-1)
		switch s.choose.IntN(5) {
		case 0:
			s.do("cut", slices.Concat(names[:split], slash, names[split:])...)
		case 1:
			s.do("cut", names[0], "/", names[1])
		case 2:
			s.do("kill", names[0])
			s.wait(max(minBootTime, time.Duration(s.choose.IntN(3000))*time.Millisecond))
			s.do("start", append([]string{names[0], "topology=" + s.nodes[names[0]].topology}, s.keys...)...)
		case 3:
			s.do("leave", names[0])
		default:
			s.do("heal", slices.Concat(names, slash, names)...)
		}
	}
	s.do("heal", slices.Concat(names, slash, names)...)
}
