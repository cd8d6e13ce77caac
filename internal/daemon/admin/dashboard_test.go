package admin

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
	"gonode/strategy"
)

func TestDashboardRendersWithoutJavaScript(t *testing.T) {
	source, port := make(fakeStrategy), freeport.Get()
	a := start(t, "a", port, discovers(source))
	start(t, "x", port, refusesPeers)
	_, url := serve(t, a, Config{})
	source <- strategy.Set{Nodes: strategy.Nodes("listed", "x@127.0.0.1")}
	var body string
	require.Eventually(t, func() bool {
		_, body = get(t, url+"/")
		return strings.Contains(body, "x@127.0.0.1 is missing") && strings.Contains(body, "not connected: ")
	}, patience, 10e6)
	require.Contains(t, body, "<h1>Cluster of a@127.0.0.1</h1>")

	resp, err := client().Get(url)
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, "text/html; charset=utf-8", resp.Header.Get("Content-Type"))
	policy := resp.Header.Get("Content-Security-Policy")
	require.Contains(t, policy, "default-src 'none'")
	require.NotContains(t, policy, "unsafe")

	code, _ := get(t, url+"/page/page.js")
	require.Equal(t, http.StatusOK, code)
}
