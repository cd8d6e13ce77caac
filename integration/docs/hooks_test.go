package docs

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
)

// The test runs the first hook in docs/hooks.md beside one that records every nodedown.
func TestHookExampleDoesNotRunWhenGoNodeStops(t *testing.T) {
	needs.Docs(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		example, _, _ := strings.Cut(manual.Blocks(harness.ReadFile(t, "docs/hooks.md"), "sh")[0], "\n")
		dir := t.TempDir()
		read := func(name string) string {
			text, _ := os.ReadFile(filepath.Join(dir, name)) // it doesn't exist until the hook has run
			return string(text)
		}
		shop := c.Beam("shop")
		g := c.Shell("cd '" + dir + "' && exec " + strings.Replace(example, "logger", "echo >> example", 1) +
			` --hook 'nodedown=echo "$GONODE_EVENT_REASON" >> all' --name go@127.0.0.1 --strategy epmd --hosts shop@127.0.0.1`)
		g.Prints("up .*shop@")
		harness.EvalWithin(t, shop, "true", "disconnect_node('go@127.0.0.1')")
		g.Prints("up .*shop@")
		g.Stop(syscall.SIGTERM)

		require.Equal(t, "connection_closed\n", read("all"))
		require.Equal(t, "shop@127.0.0.1 is down: connection_closed\n", read("example"))
	})
}
