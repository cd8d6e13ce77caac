package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/internal/daemon/admin"
	"gonode/internal/format/eventjson"
	"gonode/internal/inspect/health"
	"gonode/node"
	"gonode/node/observe"
)

// pager is the file to which a hook of a Go node appends its problem and solved events.
type pager string

func newPager(t *testing.T) pager {
	path := filepath.Join(t.TempDir(), "events")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	t.Cleanup(func() {
		if t.Failed() {
			events, _ := os.ReadFile(path)
			t.Logf("the pager has received:\n%s", events)
		}
	})
	return pager(path)
}

// flag returns the hook as a flag for gonode run.
func (p pager) flag() string { return fmt.Sprintf(` --hook 'problem,solved=cat >> "%s"'`, p) }

// events returns the events with the given name that the hook has received.
func (p pager) events(t *testing.T, name string) (events []eventjson.Event) {
	text, err := os.ReadFile(string(p))
	require.NoError(t, err)
	for decoder := json.NewDecoder(strings.NewReader(string(text))); ; {
		var e eventjson.Event
		if decoder.Decode(&e) != nil { // the last event may be incomplete
			return events
		}
		if e.Name == name {
			events = append(events, e)
		}
	}
}

// check checks that there was one problem event for each of the problems, which are given as "kind node", and one solved
// event with the same ID. It ignores other problems only if a busy machine can cause them.
func (p pager) check(t *testing.T, problems ...string) {
	t.Helper()
	var got, ids []string
	levels := map[string]string{}
	for _, e := range p.events(t, eventjson.Problem) {
		hasWorsened := levels[e.ID] == health.Warn && e.Level == health.Bad
		levels[e.ID] = e.Level
		if hasWorsened { // it is the same incident
			continue
		}
		// Whether a node that hangs is found silent before it is missing depends on the timing.
		problem := strings.TrimSpace(strings.Replace(e.Problem, health.KindSilent, health.KindMissing, 1) + " " + e.Node)
		isLoad := slices.Contains([]string{health.KindSilent, health.KindUnchecked, health.KindOverload}, e.Problem)
		if !isLoad || slices.Contains(problems, problem) {
			got, ids = append(got, problem), append(ids, e.ID)
		}
	}
	require.ElementsMatch(t, problems, got)
	var solved []string
	harness.Eventually(t, "all problems are solved", func() bool {
		solved = nil
		for _, e := range p.events(t, eventjson.Solved) {
			if slices.Contains(ids, e.ID) {
				solved = append(solved, e.ID)
			}
		}
		return len(solved) >= len(ids)
	})
	require.ElementsMatch(t, ids, solved)
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(ids))), len(ids), "each problem has its own ID")
}

// scrapedNode starts a Go node in this process that behaves like a program of package daemon, and has prom scrape it.
func scrapedNode(c *harness.Cluster, prom *prometheus, name string) *node.Node {
	n := c.GoNode(name, harness.Quietly)
	require.NoError(c.T, observe.Serve(n, observe.Options{}))
	server := admin.New(n, admin.Config{Listen: []string{"unix:" + httpSocket(c, name)}})
	require.NoError(c.T, server.Start())
	c.T.Cleanup(func() { require.NoError(c.T, server.Shutdown(context.Background())) })
	prom.scrape(c, name)
	return n
}
