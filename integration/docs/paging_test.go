package docs

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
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

		script := pagingScript(t, receiver.URL)
		shop := c.Beam("shop")
		harness.Eval(t, shop, "ok", "net_kernel:allow(['other@127.0.0.1'])") // a refusal pages without delay
		pager := c.Shell("ROUTING_KEY=key exec gonode run --name pager@127.0.0.1 --strategy epmd --hosts shop@127.0.0.1 " +
			"--hook 'bad_problem=sh " + script + "' --hook-timeout 6m")

		want := next()
		require.NotEmpty(t, want.DedupKey)
		require.Equal(t, []string{"key", "trigger", "shop@127.0.0.1 is missing", "shop@127.0.0.1", "critical"},
			[]string{want.RoutingKey, want.Action, want.Payload.Summary, want.Payload.Source, want.Payload.Severity})
		harness.Eval(t, shop, "ok", "net_kernel:allow(['pager@127.0.0.1'])")
		want.Action = "resolve"
		require.Equal(t, want, next())
		pager.Stop(syscall.SIGTERM)
	})
}

// pagingScript saves examples/pagerduty/page.sh with the receiver's URL and a short pause between retries, and returns its path.
func pagingScript(t *testing.T, url string) string {
	const pagerDuty = "https://events.pagerduty.com/v2/enqueue"
	script := harness.ReadFile(t, "examples/pagerduty/page.sh")
	require.Contains(t, script, pagerDuty)
	script = strings.NewReplacer(pagerDuty, url, "--retry-delay 10", "--retry-delay 1").Replace(script)
	path := filepath.Join(t.TempDir(), "page.sh")
	require.NoError(t, os.WriteFile(path, []byte(script), 0o600))
	return path
}

func TestPagerDutyScriptRetriesOnlyTemporaryFailures(t *testing.T) {
	needs.Docs(t)
	needs.JQ(t)
	t.Parallel()
	const hangUp = 0
	for name, c := range map[string]struct {
		responses []int
		fails     bool
	}{
		"temporary failures": {responses: []int{hangUp, http.StatusTooManyRequests, http.StatusAccepted}},
		"an invalid event":   {responses: []int{http.StatusBadRequest}, fails: true},
	} {
		var requests atomic.Int64
		receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			assert.NoError(t, json.NewDecoder(r.Body).Decode(new(any)))
			code := c.responses[min(int(requests.Add(1)), len(c.responses))-1]
			if code == hangUp {
				panic(http.ErrAbortHandler)
			}
			http.Error(w, "the reason", code)
		}))
		script := exec.CommandContext(t.Context(), "sh", pagingScript(t, receiver.URL))
		script.Stdin = strings.NewReader(`{"event": "problem", "id": "1", "reason": "shop is missing"}`)
		output, err := script.CombinedOutput()
		receiver.Close()
		require.Equal(t, c.fails, err != nil, "%s: %s", name, output)
		require.Contains(t, string(output), "the reason", name)
		require.EqualValues(t, len(c.responses), requests.Load(), name)
	}
}
