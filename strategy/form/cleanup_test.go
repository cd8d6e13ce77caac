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
	require.Zero(t, r.probesInFlight)
}
