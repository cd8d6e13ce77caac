package docs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
)

// TestErlangDocWorks checks that docs/erlang.md quotes its examples, and enters the page's commands.
func TestErlangDocWorks(t *testing.T) {
	needs.Docs(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		page, program := harness.ReadFile(t, "docs/erlang.md"), harness.ReadFile(t, "examples/library/main.go")
		for _, block := range manual.Blocks(page, "go") {
			require.Contains(t, strings.ReplaceAll(program, "\t", ""), strings.ReplaceAll(block, "\t", ""))
		}
		session, inRelease, found := strings.Cut(page, "\n## Run Go inside your release\n")
		require.True(t, found)
		var example string // TestRebar3Example in integration/run builds and runs it
		for _, file := range []string{"rebar.config", "src/shop_sup.erl", "src/shop.erl"} {
			example += harness.ReadFile(t, "examples/rebar3/"+file)
		}
		for _, block := range manual.Blocks(inRelease, "erlang") {
			require.Contains(t, example, block)
		}
		follow(harness.WithoutCookie(c), strings.ReplaceAll(strings.Join(manual.Blocks(session, "console|erlang"), ""), "$ ", "$ exec "))
	})
}
