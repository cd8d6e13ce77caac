package form

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Unlisted nodes of all kinds come and go while new nodes start and partitions heal. A node joins whenever each of its pairs can
// connect in one direction, and no connection is lost. All guests are on one side, because those on both may block a join.
func TestNodesJoinDespiteGuests(t *testing.T) {
	forEachSeed(t, func(t *testing.T, s *scenario) {
		defer func() {
			if t.Failed() {
				t.Log("\n" + s.history())
			}
		}()
		v := &visits{scenario: s, release: pick(s, "otp=27", "otp=27", "otp=24")}
		s.do("gonodes", pick(s, "1", "1", "2"))
		v.join(v.startNodes(2))
		for range 5 {
			v.replaceGuests()
			pick(s, v.addNodes, v.healPartition, v.addBlockedNode, v.addNodeWhileGuestDies)()
		}
		require.Zero(t, s.lost)
	})
}

// visits is a scenario in which guests are connected to the cluster.
type visits struct {
	*scenario
	release string // the argument of the start command that sets the OTP release
	guests  []string
	started int // the number of nodes so far
}

func (v *visits) newName(prefix string) string {
	v.started++
	return fmt.Sprint(prefix, v.started)
}

// replaceGuests stops some of the guests, and connects new ones until there are up to three.
func (v *visits) replaceGuests() {
	for len(v.guests) > 0 && v.choose.IntN(2) == 0 {
		v.do("kill", v.guests[0])
		v.guests = v.guests[1:]
	}
	for len(v.guests) < 1+v.choose.IntN(3) {
		v.addGuest(pick(v.scenario, "inbound=", "inbound=refuse", "inbound=drop"), pick(v.scenario, "host=", "host=", "alien=true"))
	}
	v.wait(time.Second + v.upTo(5*time.Second))
}

func (v *visits) addGuest(keys ...string) string {
	name := v.newName("guest")
	v.do("start", append([]string{name, v.release, "unlisted=true"}, keys...)...)
	v.do("distance", pick(v.scenario, "0s", "300ms"), goNodes, "/", name)
	v.wait(time.Millisecond)
	v.do("connect", slices.Concat([]string{name}, v.names, v.guests)...)
	v.guests = append(v.guests, name)
	return name
}

func (v *visits) startNodes(count int) []string {
	var names []string
	for range count {
		names = append(names, v.newName("n"))
	}
	v.do("start", append(slices.Clone(names), v.release, "over="+pick(v.scenario, "0s", "3s"))...)
	return names
}

// mayStayApart reports whether the stated limits leave it to a guest to connect, because it is a Go node.
func (v *visits) mayStayApart(name string) bool { return v.nodes[name].notErlang }

// join requires that new nodes become part of the cluster, and that all nodes are then connected to each other.
func (v *visits) join(names []string) {
	v.names = append(v.names, names...)
	v.wait(usualBound)
	all := slices.Concat(v.names, v.guests)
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

func (v *visits) addNodes() {
	count := 1 + v.choose.IntN(3)
	if len(v.rules) > 1 { // two Go nodes that join different nodes at once can cost a guest its connections, which is a stated limit
		count = 1
	}
	v.join(v.startNodes(count))
}

func (v *visits) healPartition() {
	split := 1 + v.choose.IntN(len(v.names)-1)
	sides := slices.Concat(v.guests, v.names[:split], []string{"/"}, v.names[split:])
	v.do("cut", sides...)
	v.wait(2*v.tickTime + v.upTo(5*time.Second))
	v.do("heal", sides...)
	v.join(nil)
}

// addBlockedNode starts a node that is cut off from a guest in both directions. In a strict cluster, it joins only after the repair.
func (v *visits) addBlockedNode() {
	guest := v.addGuest(pick(v.scenario, "inbound=", "inbound=refuse"))
	v.wait(time.Second)
	names := v.startNodes(1)
	v.do("cut", guest, "/", names[0])
	v.wait(20*time.Second + v.upTo(5*time.Second))
	isStrict := !v.nodes[guest].lenient
	require.Equal(v.t, isStrict, len(v.nodes[names[0]].sees) == 0, v.groups())
	v.do("heal", guest, "/", names[0])
	if !isStrict { // nothing connects the pair once the node has joined
		v.do("connect", guest, names[0])
	}
	v.join(names)
}

// addNodeWhileGuestDies starts a node, and at some point of its join, a guest stops or its machine fails.
func (v *visits) addNodeWhileGuestDies() {
	names := v.startNodes(1)
	v.wait(v.upTo(pick(v.scenario, 100*time.Millisecond, 5*time.Second)))
	v.do(pick(v.scenario, "kill", "stop", "lose"), v.guests[0])
	v.guests = v.guests[1:]
	v.wait(2 * v.tickTime)
	v.join(names)
}
