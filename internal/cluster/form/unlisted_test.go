package form

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Unlisted nodes of all kinds come and go while new nodes start and partitions heal. A node joins whenever each of its pairs can
// connect in one direction, and no connection is lost. All unlisted nodes are on one side, because those on both may block a join.
func TestNodesJoinDespiteUnlistedNodes(t *testing.T) {
	forEachSeed(t, func(t *testing.T, s *scenario) {
		defer func() {
			if t.Failed() {
				t.Log("\n" + s.history())
			}
		}()
		v := &unlistedScenario{scenario: s, release: pick(s, "otp=27", "otp=27", "otp=24")}
		s.do("gonodes", pick(s, "1", "1", "2"))
		v.join(v.startNodes(2))
		for range 5 {
			v.replaceUnlisted()
			pick(s, v.addNodes, v.healPartition, v.addBlockedNode, v.addNodeWhileUnlistedDies)()
		}
		require.Zero(t, s.lost)
	})
}

// unlistedScenario is a scenario in which unlisted nodes are connected to the cluster.
type unlistedScenario struct {
	*scenario
	release  string // the argument of the start command that sets the OTP release
	unlisted []string
	started  int // the number of nodes so far
}

func (v *unlistedScenario) newName(prefix string) string {
	v.started++
	return fmt.Sprint(prefix, v.started)
}

// replaceUnlisted stops some of the unlisted nodes, and connects new ones until there are up to three.
func (v *unlistedScenario) replaceUnlisted() {
	for len(v.unlisted) > 0 && v.choose.IntN(2) == 0 {
		v.do("kill", v.unlisted[0])
		v.unlisted = v.unlisted[1:]
	}
	for len(v.unlisted) < 1+v.choose.IntN(3) {
		v.addUnlisted(pick(v.scenario, "inbound=", "inbound=refuse", "inbound=drop"), pick(v.scenario, "host=", "host=", "alien=true"))
	}
	v.wait(time.Second + v.upTo(5*time.Second))
}

func (v *unlistedScenario) addUnlisted(keys ...string) string {
	name := v.newName("shell")
	v.do("start", append([]string{name, v.release, "unlisted=true"}, keys...)...)
	v.do("distance", pick(v.scenario, "0s", "300ms"), goNodes, "/", name)
	v.wait(time.Millisecond)
	v.do("connect", slices.Concat([]string{name}, v.names, v.unlisted)...)
	v.unlisted = append(v.unlisted, name)
	return name
}

func (v *unlistedScenario) startNodes(count int) []string {
	var names []string
	for range count {
		names = append(names, v.newName("n"))
	}
	v.do("start", append(slices.Clone(names), v.release, "over="+pick(v.scenario, "0s", "3s"))...)
	return names
}

// mayStayApart reports whether the stated limits leave it to an unlisted node to connect, because it is a Go node.
func (v *unlistedScenario) mayStayApart(name string) bool { return v.nodes[name].notErlang }

// join requires that new nodes become part of the cluster, and that all nodes are then connected to each other.
func (v *unlistedScenario) join(names []string) {
	v.names = append(v.names, names...)
	v.wait(usualBound)
	all := slices.Concat(v.names, v.unlisted)
	for i, a := range all {
		for _, b := range all[:i] {
			if !v.mayStayApart(a) && !v.mayStayApart(b) {
				require.True(v.t, v.nodes[a].isUp(v.nodes[b]), "%s and %s aren't connected: %s", a, b, v.groups())
			}
		}
	}
	for _, rules := range v.rules {
		require.Empty(v.t, rules.Skipped())
	}
}

func (v *unlistedScenario) addNodes() {
	count := 1 + v.choose.IntN(3)
	if len(v.rules) > 1 { // two Go nodes that join different nodes at once can cost an unlisted node its connections, which is a stated limit
		count = 1
	}
	v.join(v.startNodes(count))
}

func (v *unlistedScenario) healPartition() {
	split := 1 + v.choose.IntN(len(v.names)-1)
	sides := slices.Concat(v.unlisted, v.names[:split], []string{"/"}, v.names[split:])
	v.do("cut", sides...)
	v.wait(2*v.tickTime + v.upTo(5*time.Second))
	v.do("heal", sides...)
	v.join(nil)
}

// addBlockedNode starts a node that is cut off from an unlisted node in both directions. In a strict cluster, it joins only after
// the repair.
func (v *unlistedScenario) addBlockedNode() {
	shell := v.addUnlisted(pick(v.scenario, "inbound=", "inbound=refuse"))
	v.wait(time.Second)
	names := v.startNodes(1)
	v.do("cut", shell, "/", names[0])
	v.wait(20*time.Second + v.upTo(5*time.Second))
	isStrict := !v.nodes[shell].nonStrict
	require.Equal(v.t, isStrict, len(v.nodes[names[0]].sees) == 0, v.groups())
	v.do("heal", shell, "/", names[0])
	if !isStrict { // nothing connects the pair once the node has joined
		v.do("connect", shell, names[0])
	}
	v.join(names)
}

// addNodeWhileUnlistedDies starts a node, and at some point of its join, an unlisted node stops or its machine fails.
func (v *unlistedScenario) addNodeWhileUnlistedDies() {
	names := v.startNodes(1)
	v.wait(v.upTo(pick(v.scenario, 100*time.Millisecond, 5*time.Second)))
	v.do(pick(v.scenario, "kill", "stop", "lose"), v.unlisted[0])
	v.unlisted = v.unlisted[1:]
	v.wait(2 * v.tickTime)
	v.join(names)
}
