package form

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/events"
)

// play runs commands that are separated by semicolons. They are those of TestRules, and "wait DURATION".
func (s *scenario) play(commands string) {
	for command := range strings.SplitSeq(commands, ";") {
		words := strings.Fields(command)
		if words[0] != "wait" {
			s.do(words[0], words[1:]...)
			continue
		}
		d, err := time.ParseDuration(words[1])
		require.NoError(s.t, err)
		s.wait(d)
	}
}

// countDecisions returns how many of the decisions since the last call contain the text.
func (s *scenario) countDecisions(text string) int {
	all := s.decisions
	s.decisions = nil
	return len(slices.DeleteFunc(all, func(d string) bool { return !strings.Contains(d, text) }))
}

// Each warning is given once while its cause lasts, and again if the cause returns after a repair. The warning about rejoins has a
// rate instead; see TestWarningAboutRejoinsEndsAndReturns.
func TestWarningReturnsWithItsCause(t *testing.T) {
	const partition = "parts of the cluster can't reach each other"
	tests := map[string]struct{ setup, fault, repair, warning string }{
		"partition":                           {"start a b c d", "cut a b / c d", "heal a b / c d", partition},
		"non-strict partition":                {"start a b c d otp=24", "cut a b / c d", "heal a b / c d", partition},
		"partition that a call heals":         {"start a b c", "cut a b / c", "heal a b / c; connect a c", partition},
		"partition beside a node that is out": {"start a b c d; start x cookie=1", "cut a b / c d", "heal a b / c d", partition},
		"partition whose node is stopped for the repair": {
			"start a b c", "cut a b / c", "kill c; wait 2m; heal a b / c; start c", partition,
		},
		"partition that heals at the second attempt": {
			"distance 100ms a b / c; start a b c", "cut a b / c",
			"heal a b / c; wait 500ms; cut a b / c; wait 4s; heal a b / c", partition,
		},
		"cookie":          {"start a b c", "kill c; wait 1s; start c cookie=1", "kill c; wait 1s; start c", DifferentCookies},
		"pair":            {"start a b c d", "cut a / d; kill d; wait 1s; start d", "heal a / d", "gonode doctor a d"},
		"non-strict pair": {"start a b c d otp=24", "cut a / d", "heal a / d", "gonode doctor a d"},
		"duplicate name":  {"start a b c", "kill c; wait 1s; twin b c", "leave c", events.KindDoubled},
		"distant duplicate name": {
			"distance 300ms go b / c; start a b c", "kill c; wait 1s; twin b c", "leave c", events.KindDoubled,
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			for _, calm := range []time.Duration{20 * time.Second, 5 * time.Minute} { // a groupPair outlasts only the first
				s := &scenario{world: newWorld(), t: t}
				s.play(test.setup + "; wait 30s; reset")
				for range 3 {
					s.play(test.fault + "; wait 2m")
					require.Equal(t, 1, s.countDecisions(test.warning), s.history())
					s.play(test.repair)
					s.wait(calm)
					require.Zero(t, s.countDecisions(test.warning), s.history())
				}
			}
		})
	}
}

func TestLastingPartitionIsReportedOnceAlthoughPortsRespondAtTimes(t *testing.T) {
	s := &scenario{world: newWorld(), t: t}
	s.play("distance 100ms a b / c; start a b c; wait 30s; cut a b / c; wait 1m")
	for range 5 {
		s.play("heal a b / c; wait 500ms; cut a b / c; wait 1m")
	}
	require.Equal(t, 1, s.countDecisions(events.KindApart), s.history())
}
