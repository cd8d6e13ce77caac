package docs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
)

// TestErlangDocWorks checks that docs/erlang.md quotes its example, and enters the page's commands.
func TestErlangDocWorks(t *testing.T) {
	needs.Docs(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		page, program := harness.ReadFile(t, "docs/erlang.md"), harness.ReadFile(t, "examples/library/main.go")
		for _, block := range manual.Blocks(page, "go") {
			require.Contains(t, strings.ReplaceAll(program, "\t", ""), strings.ReplaceAll(block, "\t", ""))
		}
		follow(&harness.Newcomer{C: c}, strings.ReplaceAll(strings.Join(manual.Blocks(page, "console|erlang"), ""), "$ ", "$ exec "))
	})
}
