package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
)

// awaitPool is Elixir code that starts pg, and waits until the group has two members.
const awaitPool = `:pg.start_link()
IO.puts("started")
Enum.find(Stream.interval(10), fn _ -> length(:pg.get_members(:team)) == 2 end)
`

func TestPoolsDocWorks(t *testing.T) {
	needs.Docs(t)
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		page := harness.ReadFile(t, "docs/pools.md")
		code := strings.Join(manual.Blocks(page, "elixir"), "")
		script := filepath.Join(t.TempDir(), "shop.exs")
		require.NoError(t, os.WriteFile(script, []byte(awaitPool+code+`IO.puts("called")`), 0o600))
		shop := c.Shell(fmt.Sprintf("exec elixir --name shop@127.0.0.1 --cookie %s --no-halt %s", harness.Cookie, script))
		shop.Prints("started")

		var pool []*harness.Program
		for line := range strings.Lines(strings.Join(manual.Blocks(page, "sh"), "")) {
			pool = append(pool, c.Example(strings.Replace(line, "go run ./examples/", "exec ", 1)))
		}
		require.Len(t, pool, 2)
		pool[0].Prints("up: team2@127.0.0.1")
		pool[1].Prints("up: team1@127.0.0.1")
		shop.Prints("called")
	})
}
