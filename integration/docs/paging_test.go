package docs

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
)

// The receiver stands in for PagerDuty's Events API v2, and the test checks the fields that the API requires.
func TestPagerDutyHookOpensAndClosesIncident(t *testing.T) {
	needs.Docs(t)
	needs.JQ(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		type event struct {
			RoutingKey string `json:"routing_key"`
			DedupKey   string `json:"dedup_key"`
			Action     string `json:"event_action"`
			Payload    struct{ Summary, Source, Severity string }
		}
		received := make(chan event, 100)
		receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var ev event
			assert.NoError(t, json.NewDecoder(r.Body).Decode(&ev))
			received <- ev
			w.WriteHeader(http.StatusAccepted)
		}))
		defer receiver.Close()
		next := func() event {
			harness.Eventually(t, "an event arrives", func() bool { return len(received) > 0 })
			return <-received
		}

		script := filepath.Join(t.TempDir(), "page.sh")
		for _, block := range manual.Blocks(harness.ReadFile(t, "docs/inspecting.md"), "sh") {
			if command, _, found := strings.Cut(block, "https://events.pagerduty.com/"); found {
				require.NoError(t, os.WriteFile(script, []byte(command+receiver.URL), 0o600))
			}
		}
		shop := c.Beam("shop", func(o *beam.Options) { o.Cookie = "another" })
		pager := c.Shell("ROUTING_KEY=key exec gonode run --name pager@127.0.0.1 --strategy epmd --hosts shop@127.0.0.1 " +
			"--hook 'bad_problem=sh " + script + "' --hook-timeout 6m")

		want := next()
		require.NotEmpty(t, want.DedupKey)
		require.Equal(t, []string{"key", "trigger", "shop@127.0.0.1 is missing", "shop@127.0.0.1", "critical"},
			[]string{want.RoutingKey, want.Action, want.Payload.Summary, want.Payload.Source, want.Payload.Severity})
		harness.Eval(t, shop, "true", "erlang:set_cookie(node(), '%s')", harness.Cookie)
		want.Action = "resolve"
		require.Equal(t, want, next())
		pager.Stop(syscall.SIGTERM)
	})
}
