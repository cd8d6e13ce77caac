package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var billing = GlobalName{Key: 1, Check: 2, Shape: "Elixir.Shop.Billing"}

// registries parses one comparison of the name billing. Each word describes a node: "b:a1" lists process 1 of node a, and "b:" lacks
// the name. After that, "+" marks a process that has exited, "!c7" is lock 7 of a process on c, and "-a" a missing connection.
// A final "*" marks a busy server, and "b?" is a node that doesn't respond.
func registries(round string) (all []Registry, unanswered []string) {
	for word := range strings.FieldsSeq(round) {
		node := word[:1] + "@h"
		if word[1] == '?' {
			unanswered = append(unanswered, node)
			continue
		}
		word, isBusy := strings.CutSuffix(word, "*")
		word, apart, _ := strings.Cut(word[2:], "-")
		word, lock, _ := strings.Cut(word, "!")
		owner, hasExited := strings.CutSuffix(word, "+")
		r := Registry{Node: node, IsBusy: isBusy, Sees: slices.DeleteFunc([]string{"a@h", "b@h", "c@h"}, func(peer string) bool {
			return peer == node || strings.Contains(apart, peer[:1])
		})}
		if owner != "" {
			r.Owners = map[GlobalName]Owner{billing: {Node: owner[:1] + "@h", PID: owner[1:], IsAlive: !hasExited}}
		}
		if lock != "" {
			r.Lock = Lock{Holder: lock[:1] + "@h", ID: int64(lock[1])}
		}
		all = append(all, r)
	}
	return all, unanswered
}

// compared returns a cluster after comparisons that are 10 seconds apart, with the conflicts that have lasted for d.
func compared(d time.Duration, rounds ...string) Cluster {
	var tracker ConflictTracker
	for i, round := range rounds {
		all, unanswered := registries(round)
		tracker.Update(now.Add(time.Duration(i)*10*time.Second), all, unanswered)
	}
	return Cluster{Nodes: []Node{healthyNode("a@h"), healthyNode("b@h"), healthyNode("c@h")}, Conflicts: tracker.Lasting(d)}
}

func times(count int, round string) []string { return slices.Repeat([]string{round}, count) }

func TestOnlyLastingConflictsAboutGlobalNamesAreReported(t *testing.T) {
	const two = "a:a1 b:a1 c:c1"
	const duplicate = "bad: The global name Shop.Billing belongs to 2 processes, on c and a"
	for name, tt := range map[string]struct {
		rounds []string
		want   string
	}{
		"two processes":   {times(4, two), duplicate},
		"three processes": {times(4, "a:a1 b:b1 c:c1"), "bad: The global name Shop.Billing belongs to 3 processes, on a, b and c"},
		"one node lacks it, and one has its own": {
			times(4, "a:a1 b: c:c1"), "bad: The global name Shop.Billing belongs to 2 processes, on a and c",
		},
		"a node lacks it":   {times(4, "a:a1 b:a1 c:"), "warn: c lacks the global name Shop.Billing of a process on a"},
		"two nodes lack it": {times(4, "a:a1 b: c:"), "warn: b and c lack the global name Shop.Billing of a process on a"},
		"a node still lists the previous process": {
			times(4, "a:a2 b:a2 c:a1+"), "warn: c lacks the global name Shop.Billing of a process on a",
		},
		"a node misses a query":     {[]string{two, two, two, two, "a:a1 b:a1 c?"}, duplicate},
		"an onlooker never answers": {times(4, "a:a1 b? c:c1"), "bad: The global name Shop.Billing belongs to 2 processes, on a and c"},

		"all agree":                        {times(4, "a:a1 b:a1 c:a1"), ""},
		"a join takes 20 seconds":          {times(3, two), ""},
		"merged":                           {append(times(4, two), "a:a1 b:a1 c:a1"), ""},
		"a partition":                      {times(4, "a:a1-c b:a1-c c:c1-ab"), ""},
		"a partition that has just healed": {append(times(4, "a:a1-c b:a1-c c:c1-ab"), two, two), ""},
		"the two processes can't meet":     {times(4, "a:a1-c b:a1 c:c1-a"), ""},
		"a node can't reach the process":   {times(4, "a:a1-c b:a1 c:-a"), ""},
		"a slow node lists an old process": {times(4, "a: b: c:a1+"), ""},
		"the name keeps moving":            {[]string{"a:a1 b:b1", "a:a2 b:b1", "a:a2 b:b2", "a:a3 b:b2", "a:a3 b:b3"}, ""},
		"the name is always on its way":    {[]string{"a:a1 b:", "a:a2 b:", "a:a3 b:", "a:a4 b:"}, ""},
		"each step of a deployment joins":  {[]string{"a:a1 b: c:a1", "a:a1 b: c:a1", "a:a1 b:a1 c:", "a:a1 b:a1 c:"}, ""},
		"a join waits for a paused member": {times(6, "a:a1!c1 b? c:!c1"), ""},
		"a node stops responding":          {append(times(1, two), times(5, "a:a1 b:a1 c?")...), ""},
		"a node hasn't responded for long": {append(times(4, two), times(12, "a:a1 b:a1 c?")...), ""},
	} {
		var got string
		for _, p := range Find(compared(DifferenceTime, tt.rounds...)) {
			require.Equal(t, KindGlobal, p.Kind, name)
			got += p.Level + ": " + p.Text
		}
		require.Equal(t, tt.want, got, name)
	}
}

func TestBrieflyObservedConflictIsWarning(t *testing.T) {
	p := Find(compared(8*time.Second, times(2, "a:a1 b:b1")...))[0]
	require.Equal(t, Warn, p.Level)
	require.Contains(t, p.Fix, "observed for only 10 s")
}

func TestConflictEndsWhenItsNodeLeaves(t *testing.T) {
	c := compared(DifferenceTime, times(4, "a:a1 b:a1 c:c1")...)
	require.Len(t, Find(Cluster{Nodes: slices.Delete(slices.Clone(c.Nodes), 1, 2), Conflicts: c.Conflicts}), 1)
	require.Empty(t, Find(Cluster{Nodes: c.Nodes[:2], Conflicts: c.Conflicts}))
}

func TestAllConflictsAreOneIncident(t *testing.T) {
	lacking := Find(compared(DifferenceTime, times(4, "a:a1 b: c:a1")...))[0]
	duplicate := Find(compared(DifferenceTime, times(4, "a:a1 b:a1 c:c1")...))[0]
	require.Equal(t, lacking.ids(), duplicate.ids())
	require.Len(t, duplicate.ids(), 1)
}

func TestRemedyForConflictRestartsNodeWithStuckLock(t *testing.T) {
	choice := []string{
		"# To keep c@h:", "#   gonode call a@h init restart", "#   gonode call b@h init restart",
		"# To keep a@h and b@h:", "#   gonode call c@h init restart",
	}
	only := func(node string) []string {
		return []string{"# To restart it:", "#   gonode call " + node + " init restart"}
	}
	for name, tt := range map[string]struct{ rounds, want []string }{
		"no lock":                      {times(4, "a:a1 b:a1 c:c1"), choice},
		"a stale lock":                 {times(4, "a:a1 b:a1 c:c1!b1"), only("c@h")},
		"a holder that hangs":          {times(4, "a:a1!b1 b:a1!b1 c:c1"), only("b@h")},
		"a lock that is taken anew":    {append(times(3, "a:a1!a1 b:a1 c:c1"), "a:a1!a2 b:a1 c:c1"), choice},
		"a stale lock, and a busy one": {append(times(3, "a:a1!a1 b:a1 c:!b1"), "a:a1!a2 b:a1 c:!b1"), only("c@h")},
		"a server that hangs":          {times(4, "a:a1!a1 b:a1* c:"), append([]string{"gonode top b@h --sort messages"}, only("b@h")...)},
		"a paused member":              {times(4, "a:a1!c1 b? c:c1!c1"), append([]string{"gonode top b@h --sort messages"}, only("b@h")...)},
		"a server that is busy once":   {append(times(3, "a:a1 b:a1 c:c1"), "a:a1* b:a1 c:c1"), choice},
		"a missing name":               {times(4, "a:a1 b:a1 c:"), []string{"# To restart them:", "#   gonode call c@h init restart"}},
	} {
		require.Equal(t, tt.want, Find(compared(DifferenceTime, tt.rounds...))[0].Run, name)
	}
}
