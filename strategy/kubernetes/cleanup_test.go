package kubernetes

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/strategytest"
)

// A failed request leaves an idle connection, which no context would close.
func TestClosesConnectionsWhenItStops(t *testing.T) {
	server := strategytest.Serve(t, http.NotFound)
	config := filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: a,
		clusters: [{name: a, cluster: {server: %q}}], contexts: [{name: a, context: {cluster: a, namespace: shop}}]}`,
		server.URL), 0o600))
	r := strategytest.Run(t, &Strategy{Basename: "app", Service: "web", Kubeconfig: config})
	require.Error(t, r.Next().Partial)
	r.Stop()
	server.WaitUntilUnused()
}
