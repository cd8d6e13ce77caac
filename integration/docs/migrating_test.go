package docs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
)

const libclusterConfig = `import Config
config :libcluster, topologies: [
  shop: [strategy: Cluster.Strategy.Epmd, config: [hosts: [:"shop@127.0.0.1", :"web@127.0.0.1"]]]
]`

// TestMigrationGuide follows both paths in docs/migrating.md.
func TestMigrationGuide(t *testing.T) {
	needs.Docs(t)
	onThisHost := strings.NewReplacer("10.1.2.3", "127.0.0.1", "10.1.2.4", "127.0.0.1", "10.1.2.5", "127.0.0.1")
	guide := onThisHost.Replace(harness.ReadFile(t, "docs/migrating.md"))
	commands := manual.Blocks(guide, "sh")
	require.Len(t, commands, 3)
	convert, keep, replace := commands[0], commands[1], commands[2]

	t.Run("keep", func(t *testing.T) {
		harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
			dir := t.TempDir()
			require.NoError(t, os.Mkdir(filepath.Join(dir, "config"), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(dir, "config/runtime.exs"), []byte(libclusterConfig), 0o600))
			shop, web := c.Beam("shop"), c.Beam("web")
			harness.Eval(t, shop, "true", "net_kernel:connect_node('%s')", web.Name()) // as the library does

			c.Shell("cd " + dir + " && " + convert).Exits(0)
			c.Shell("cd " + dir + " && exec " + keep)
			harness.EvalWithin(t, shop, "['go@127.0.0.1','web@127.0.0.1']", "lists:sort(nodes(connected))")
			harness.EvalWithin(t, web, "['go@127.0.0.1','shop@127.0.0.1']", "lists:sort(nodes(connected))")
		})
	})
	t.Run("replace", func(t *testing.T) {
		harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
			dir := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, "gonode.yaml"), []byte(manual.Blocks(guide, "yaml")[0]), 0o600))
			shop := harness.Newcomer{C: c}
			follow(&shop, "$ exec iex --name shop@127.0.0.1 --cookie "+harness.Cookie+"\n")
			web := c.Beam("web")

			c.Shell("cd " + dir + " && exec " + replace)
			harness.EvalWithin(t, web, "['shop@127.0.0.1']", "nodes()")
			const child = `{Gonode.Events, basename: "go"}`
			require.Contains(t, guide, child)
			startGonodeEvents(&shop, "children = ["+child+"]")
			follow(&shop, manual.Blocks(guide, "elixir")[0])
			shop.Says("flush()", `{:nodeup, :"web@127.0.0.1"}`)
		})
	})
}
