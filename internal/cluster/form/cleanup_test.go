package form

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Nodes that have left for good cause no more requests, and the rules keep nothing about them.
func TestRulesForgetNodesThatAreGone(t *testing.T) {
	s := &scenario{world: newWorld(), t: t}
	s.do("cut", "a", "/", "c")
	s.do("cut", "a", "b", "c", "/", "d")
	s.do("start", "a", "b", "c", "d")
	s.wait(time.Minute)
	r := s.rules[0]
	require.NotEmpty(t, r.failed)
	require.NotZero(t, r.splits)

	s.do("kill", "a", "b", "c", "d")
	s.do("gone", "a", "b", "c", "d")
	s.wait(2 * time.Minute)
	require.Zero(t, r.Tick(s.now).Wake)
	require.Empty(t, r.nodes)
	require.Empty(t, r.failed)
	require.Empty(t, r.groupPairs)
	require.Zero(t, r.window.inFlight)
}

// Two requests can be about the same pair. Once the first has returned, the nodes may be removed before the second does.
func TestRulesAcceptResultForRemovedNodes(t *testing.T) {
	for _, ask := range []func(rules *Rules, orders *Orders, a, b *node){
		func(rules *Rules, orders *Orders, a, b *node) { rules.probe(orders, &Probe{Patient: true}, a, b) },
		func(rules *Rules, orders *Orders, a, b *node) {
			rules.ask(orders, &Connect{From: a.Name, To: occupy(a, b)})
		},
	} {
		now := time.Now()
		rules := New(func() float64 { return 0 })
		orders := Orders{now: now}
		a, b := rules.get("a"), rules.get("b")
		rules.ask(&orders, &Identify{From: "a", To: "b", conflict: &nameConflict{}})
		ask(rules, &orders, a, b)
		rules.Update(nil, now)
		for _, q := range orders.Requests {
			rules.Done(q, Answer{Reached: []string{"b"}}, nil, now)
			rules.Tick(now)
			require.Empty(t, rules.nodes)
		}
		require.Zero(t, rules.window.inFlight)
	}
}

// The tick that gives up on a connection also removes its node, because no other tick may follow.
func TestRulesRemoveNodeOnceItsJoinExpires(t *testing.T) {
	now := time.Now()
	rules := New(func() float64 { return 0 })
	var orders Orders
	rules.connect(&orders, rules.get("a"), []*node{rules.get("job")}, nil)
	rules.Update([]Listing{{Name: "a"}}, now)
	rules.Done(orders.Requests[0], Answer{Reached: []string{"job"}}, nil, now)
	rules.Tick(rules.Tick(now).Wake)
	require.NotContains(t, rules.nodes, "job")
}
