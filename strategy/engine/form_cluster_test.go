package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/strategy"
	"gonode/strategy/form"
)

func TestSourcesThatShareClusterAreFormedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld("a@h", "b@h", "c@h", "batch@h", "x@h")
		b := &beams{sees: map[string][]string{}, version: 1, changed: make(chan struct{})}
		sources := []strategy.Source{
			{Name: "web", Strategy: &lister{names: []string{"a@h", "b@h"}}, Form: true, Exclude: "batch@*"},
			{Name: "jobs", Strategy: &lister{names: []string{"b@h", "c@h", "batch@h"}}, Form: true, Cluster: "web"},
			{Name: "other", Strategy: &lister{names: []string{"x@h"}}, Form: true},
		}
		e := w.run(t, Config{Sources: sources, Ask: b.Ask})
		time.Sleep(time.Second)
		require.Equal(t, "[b@h c@h]", b.of("a@h"))
		require.Equal(t, "[]", b.of("x@h"))
		require.Contains(t, e.Explain("c@h").String(), "joined c@h (jobs)")
		require.Contains(t, e.Explain("c@h").String(), "topology jobs: 3 nodes, 3 Erlang nodes in one cluster")
		excluded := form.Skipped{Node: "batch@h", Topology: "jobs", Reason: "excluded by form_exclude"}
		require.Equal(t, []form.Skipped{excluded}, e.Sources()[0].Form.Skipped)

		sources[2].Cluster = "web"
		require.NoError(t, e.Reconfigure(sources, PruneNever, 0))
		time.Sleep(time.Second)
		require.Equal(t, "[a@h b@h c@h]", b.of("x@h"))
	})
}

func TestPartitionOfSharedClusterIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld("a@h", "b@h")
		b := &beams{sees: map[string][]string{}, version: 1, changed: make(chan struct{}), apart: []string{"a@h", "b@h"}}
		e := w.run(t, Config{Ask: b.Ask, Sources: []strategy.Source{
			{Name: "web", Strategy: list("a@h"), Form: true, Cluster: "main"},
			{Name: "jobs", Strategy: list("b@h"), Form: true, Cluster: "main"},
		}})
		time.Sleep(time.Minute)
		pairs := 0
		for _, s := range e.Sources() {
			require.Equal(t, 2, s.Form.Clusters, s.Name)
			pairs += s.Form.ApartPairs()
		}
		require.Equal(t, 1, pairs)
		require.True(t, e.Explain("b@h").Partition.Has("b@h"))
	})
}

func TestSourceWithoutNameIsFormed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld("a@h", "b@h")
		b := &beams{sees: map[string][]string{}, version: 1, changed: make(chan struct{})}
		e := w.run(t, Config{Sources: []strategy.Source{{Strategy: list("a@h", "b@h"), Form: true}}, Ask: b.Ask})
		time.Sleep(time.Second)
		require.Equal(t, "[b@h]", b.of("a@h"))
		require.Equal(t, 2, e.Sources()[0].Form.Members)
	})
}

func TestExplainCountsOneNodeInSingular(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld("a@h")
		b := &beams{sees: map[string][]string{}, version: 1, changed: make(chan struct{})}
		e := w.run(t, Config{Sources: []strategy.Source{{Name: "shop", Strategy: list("a@h"), Form: true}}, Ask: b.Ask})
		time.Sleep(time.Second)
		require.Contains(t, e.Explain("a@h").String(), "topology shop: 1 node, 1 Erlang node in one cluster")
	})
}
