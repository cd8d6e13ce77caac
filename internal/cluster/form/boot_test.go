package form

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/cluster/await"
)

// New nodes boot beside up to three members. One new node may be blocked from another node, one of two Go nodes may reach no member,
// and the other may start late. At most one cluster starts, and only the blocked pair can keep a node from booting.
func TestNodesBootIntoOneCluster(t *testing.T) {
	forEachSeed(t, func(t *testing.T, s *scenario) {
		members := expand([]string{fmt.Sprint("shop@m1..shop@m", pick(s, 0, 0, 1, 2, 3))})
		booting := expand([]string{fmt.Sprint("shop@n1..shop@n", 2+s.choose.IntN(4))})
		s.do("gonodes", "2")
		s.boot(members, 0)
		s.wait(10 * time.Second)
		require.Empty(t, s.stillWaiting(members), s.history())

		all := slices.Concat(members, booting)
		odd := pick(s, booting...)
		other := pick(s, all...)
		if len(members) > 0 && s.choose.IntN(2) == 0 {
			s.do("blind", append([]string{"1"}, members...)...)
			if len(members) == 1 && other == members[0] { // only bootstrap_expect helps a node that is cut off like its Go node
				other = odd
			}
		}
		if other != odd {
			s.do("cut", odd, "/", other)
		}
		s.do("blind", append([]string{"0"}, all...)...)
		s.after(pick(s, 0, s.upTo(7*time.Second)), func() { s.do("blind", "0") })
		s.boot(booting, pick(s, 0, 6*time.Second))

		s.wait(45 * time.Second)
		waiting := s.stillWaiting(booting)
		require.LessOrEqual(t, len(waiting), 1, s.history())
		require.Subset(t, []string{odd, other}, waiting, s.history())
		require.Equal(t, 1, s.clusters, s.history())

		s.do("heal", odd, "/", other)
		s.wait(s.convergeWithin())
		require.Empty(t, s.stillWaiting(booting), s.history())
		require.Equal(t, 1, s.clusters, s.history())
	})
}

// Neither the Go node nor a reaches the member. b does, and would follow a into a second cluster, but hasn't called await_cluster yet.
func TestPeerThatHasNotAskedYetKeepsNodeFromBeingFirst(t *testing.T) {
	s := &scenario{world: newWorld(), t: t}
	s.do("start", "shop@m")
	s.do("blind", "0", "shop@m")
	s.do("cut", "shop@a", "/", "shop@m")
	s.do("start", "shop@a", "shop@b", "awaits=true")
	s.after(time.Second, func() { s.awaitCluster(s.nodes["shop@a"]) })
	s.wait(30 * time.Second)
	require.Equal(t, Standing{State: StateUnknown, Holdups: []string{"shop@b"}}, s.standing(s.rules[0], s.nodes["shop@a"]))
	s.do("kill", "shop@m")
	s.wait(10 * time.Second)
	require.Equal(t, 1, s.clusters, s.history())
}

// boot starts nodes within the given time. Each calls await_cluster soon afterwards.
func (s *scenario) boot(names []string, within time.Duration) {
	for _, name := range names {
		s.after(s.upTo(within+time.Millisecond), func() {
			s.do("start", name, "awaits=true")
			s.after(time.Millisecond+s.upTo(500*time.Millisecond), func() { s.awaitCluster(s.nodes[name]) })
		})
	}
}

func (s *scenario) stillWaiting(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return s.nodes[name].hasJoined })
}

func (s Standing) mustLeave() bool { return s.State == StateWaiting && len(s.Peers) > 0 }

// awaitCluster acts like an application with the default bootstrap_expect until n has joined. The rules of the Erlang library are
// tested with its real code, by TestStandingCombinesResponsesOfGoNodes and the tests of bootstrap_expect in integration/cluster.
func (s *scenario) awaitCluster(n *beam) {
	states := make(map[StandingState]bool)
	mustLeave, lacksPeer := false, false
	for _, rules := range s.rules {
		standing := s.standing(rules, n)
		states[standing.State] = true
		mustLeave = mustLeave || standing.mustLeave()
		lacksPeer = lacksPeer || slices.ContainsFunc(standing.Peers, func(name string) bool { return n.sees[name] == nil })
	}
	hasMember, hasAllPeersOfMembers := false, true
	for _, peer := range n.sees {
		if peer.hasJoined {
			hasMember = true
			hasAllPeersOfMembers = hasAllPeersOfMembers && !slices.ContainsFunc(peer.global(), func(m *beam) bool { return m != n && !n.isUp(m) })
		}
	}
	mayGoOn := !states[StateWaiting] && !lacksPeer && (states[StateFirst] || states[StateJoined])
	if mayGoOn || hasMember && hasAllPeersOfMembers {
		s.done = append(s.done, fmt.Sprint(s.now.Format("04:05.000 "), n.name, " boots with ", slices.Sorted(maps.Keys(n.sees))))
		if !hasMember {
			s.clusters++
		}
		s.goOn(n)
		return
	}
	if mustLeave {
		s.do("leave", n.name)
	}
	s.after(250*time.Millisecond, func() { s.awaitCluster(n) })
}

// standing asks one Go node. That supplies only facts, and runs what the rules request.
func (w *world) standing(rules *Rules, n *beam) Standing {
	listings := w.listingsFor(rules)
	rules.Update(listings, w.now)
	rules.SetStage(n.name, StageWaiting)
	evidence := await.Evidence{IsDiscovered: true, OwnName: strings.Clone}
	for _, m := range listings {
		if m.Up.IsZero() {
			evidence.Add(m.Name, await.Dial{Began: w.dialedAt[dial{rules, m.Name}], Err: context.DeadlineExceeded})
		}
	}
	standing, inquiry := rules.Await(n.name, evidence, w.now)
	for _, name := range inquiry.Dials {
		if began := w.now; !w.nodes[name].isPending {
			w.after(20*time.Millisecond, func() { w.dialedAt[dial{rules, name}] = began })
		}
	}
	for _, q := range inquiry.Searches {
		w.execute(rules, q)
	}
	return standing
}

type dial struct {
	from *Rules
	to   string
}

// Search finds the running nodes to which the node has a route.
func (s *simulated) Search(c Call, q await.Request, done func(await.Findings, error)) {
	s.run(c, done, func(n *beam, reply func(time.Duration, await.Findings)) {
		var found await.Findings
		took := 10 * time.Millisecond
		for _, name := range slices.Sorted(maps.Keys(q.Search)) {
			if s.cut[[2]string{n.name, name}] {
				took = c.Limit
			} else if other := s.nodes[name]; other.running && !n.isUp(other) {
				found.Sightings = append(found.Sightings, await.Sighting{Name: name, PortResponds: true})
			}
		}
		reply(took, found)
	})
}

// goOn lets n's application stop waiting.
func (w *world) goOn(n *beam) {
	n.hasJoined = true
	for _, rules := range w.rules {
		rules.SetStage(n.name, StageJoined)
	}
}

// listingsFor returns the nodes as one Go node sees them.
func (w *world) listingsFor(rules *Rules) []Listing {
	members := w.listings()
	for i, m := range members {
		if slices.Contains(w.unreachable[rules], m.Name) {
			members[i].Up, members[i].IsPending = time.Time{}, false
		}
	}
	return members
}
