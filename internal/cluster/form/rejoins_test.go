package form

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/events"
)

// warnings returns the warnings about rejoins since the last call.
func (s *scenario) warnings() []string {
	all := s.decisions
	s.decisions = nil
	return slices.DeleteFunc(all, func(d string) bool { return !strings.HasPrefix(d, events.KindUnstable) })
}

// repeatFor causes a fault every five seconds.
func (s *scenario) repeatFor(d time.Duration, fault func()) {
	for range d / (5 * time.Second) {
		fault()
		s.wait(5 * time.Second)
	}
}

func TestNodeThatKeepsLeavingCausesOneWarningInTenMinutes(t *testing.T) {
	s := &scenario{world: newWorld(), t: t}
	s.start("t", "n1..n4")
	s.do("leave", "n2")
	s.wait(5 * time.Second)
	leave := func() { s.do("leave", "n4") }
	s.repeatFor(15*time.Second, leave)
	require.Empty(t, s.warnings(), "the delay hasn't reached its cap yet")

	const text = "unstable (t): these nodes were joined again most often in the last ten minutes: "
	const advice = "; if a node disconnects on purpose, add it to form_exclude"
	s.repeatFor(10*time.Minute, leave)
	require.Equal(t, []string{text + "n4 (4), n2 (1)" + advice}, s.warnings())
	s.repeatFor(10*time.Minute, leave)
	require.Equal(t, []string{text + "n4 (20)" + advice}, s.warnings())
}

// If global isolates every node, no group is the cluster, so none is spared from the list.
func TestWarningListsNodesThatAllLostEachOther(t *testing.T) {
	s := &scenario{world: newWorld(), t: t}
	s.start("t", "n1..n7")
	s.repeatFor(time.Minute, func() { s.do("leave", s.names...) })
	warnings := s.warnings()
	require.Len(t, warnings, 1)
	require.Regexp(t, `: n1 \(\d+\)(, n\d \(\d+\)){4};`, warnings[0], "five of the seven are listed")
}

func TestRestartsCauseNoWarningAboutRejoins(t *testing.T) {
	s := &scenario{world: newWorld(), t: t}
	s.start("t", "n1..n3")
	s.repeatFor(5*time.Minute, func() { s.reboot("n3") })
	require.Empty(t, s.warnings())
}

func TestWarningAboutRejoinsEndsAndReturns(t *testing.T) {
	s := &scenario{world: newWorld(), t: t}
	s.start("t", "n1..n4")
	leave := func() { s.do("leave", "n4") }
	s.repeatFor(time.Minute, leave)
	require.Len(t, s.warnings(), 1)
	s.wait(2 * time.Minute)
	s.repeatFor(time.Minute, leave)
	s.wait(10 * time.Minute)
	require.Empty(t, s.warnings(), "the cause has returned within ten minutes, and has ended again")
	s.repeatFor(time.Minute, leave)
	require.Len(t, s.warnings(), 1)
}

func TestRepairedNetworkIsNotTakenForFlappingLink(t *testing.T) {
	s := &scenario{world: newWorld(), t: t}
	s.start("t", "n1..n4")
	for range 10 {
		s.do("leave", "n4")
		s.rules[0].Repaired(s.now)
		s.requireMeshWithin(time.Second, s.names)
		s.wait(10 * time.Millisecond) // the rules learn of the connections
	}
	require.Empty(t, s.warnings())
}
