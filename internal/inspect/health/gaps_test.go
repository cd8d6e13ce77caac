package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// gapsOf returns the gaps between nodes. unseen maps each node to the nodes that it isn't connected to.
func gapsOf(unseen map[string][]string) []Gap {
	var nodes []Node
	for name := range unseen {
		nodes = append(nodes, Node{Name: name, Scan: &Scan{}})
	}
	return gapsAmong(nodes, func(n, other *Node) bool { return slices.Contains(unseen[n.Name], other.Name) })
}

func TestMissingConnectionsAreGroupedIntoGaps(t *testing.T) {
	for name, c := range map[string]struct{ unseen, want string }{
		"none":                            {"", ""},
		"a pair":                          {"a:b b:a", "a|b"},
		"reported by only one node":       {"a:b", ""},
		"an isolated node":                {"a:x b:x c:x x:a,b,c", "x|a,b,c"},
		"a cluster in two parts":          {"a:c,d b:c,d c:a,b d:a,b", "a,b|c,d"},
		"a cluster in three parts":        {"a:b,c b:a,c c:a,b", "a|b,c b|c"},
		"two pairs":                       {"a:b b:a c:d d:c", "a|b c|d"},
		"a chain: a and c see each other": {"a:b b:a,c c:b", "b|a,c"},
	} {
		t.Run(name, func(t *testing.T) {
			unseen := map[string][]string{}
			for entry := range strings.FieldsSeq(c.unseen) {
				node, others, _ := strings.Cut(entry, ":")
				unseen[node] = strings.Split(others, ",")
			}
			got := []string{}
			for _, gap := range gapsOf(unseen) {
				got = append(got, strings.Join(gap.Nodes, ",")+"|"+strings.Join(gap.Others, ","))
			}
			require.Equal(t, strings.Fields(c.want), got)
		})
	}
}

func TestNumberOfGapsInMeshIsLimited(t *testing.T) {
	var names []string
	for i := range 300 {
		names = append(names, fmt.Sprintf("n%03d@h", i))
	}
	unseen := map[string][]string{}
	for i, name := range names {
		unseen[name] = slices.Delete(slices.Clone(names), i, i+1)
	}
	require.Len(t, gapsOf(unseen), MaxGaps)
}

func TestOnlyListsFromAfterBothJoinsShowGap(t *testing.T) {
	const second = time.Second
	for _, c := range []struct {
		started, since time.Duration // of the new node
		old, new       time.Duration // when each node listed its peers
		want           int
	}{
		{0, 0, 10 * second, 10 * second, 1},
		{0, 0, second, second, 0},
		{0, 0, second, 30 * second, 0},
		{0, 0, 30 * second, second, 0},
		{-time.Hour, 0, second, 30 * second, 0},
		{0, -time.Hour, second, 30 * second, 0},
	} {
		var gaps GapTracker
		for _, later := range []time.Duration{0, gapTime} {
			gaps.Update([]Node{
				healthyNode("old@h", func(n *Node) { n.SeenAt = now.Add(c.old + later) }),
				healthyNode("new@h", aged(-c.started), func(n *Node) { n.Since, n.SeenAt = now.Add(c.since), now.Add(c.new+later) }),
			}, nil)
		}
		require.Len(t, gaps.Gaps(), c.want, "%+v", c)
	}
}

func TestGapMustLast(t *testing.T) {
	// Each character is a pulse, 2.5 seconds after the previous one. At an x, the nodes aren't connected.
	for pulses, want := range map[string]int{"xxx": 0, "xxxxx": 0, "xxxxxx": 1, "xxx.xxx.xxx": 0, "xxxxxx.": 0} {
		var gaps GapTracker
		for i, pulse := range pulses {
			sees := func(n *Node) {
				n.SeenAt = now.Add(time.Duration(i) * 2500 * time.Millisecond)
				if pulse != 'x' {
					n.Sees = []string{"a@h", "b@h"}
				}
			}
			gaps.Update([]Node{healthyNode("a@h", sees), healthyNode("b@h", sees)}, nil)
		}
		require.Len(t, gaps.Gaps(), want, pulses)
	}
}
