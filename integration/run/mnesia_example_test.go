package run

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
)

// The example is formatted, has no warnings, and passes its tests twice, because the second run finds the database of the first.
// TestMnesiaExampleKeepsItsData in integration/cluster runs its release.
func TestMnesiaExampleCompilesAndPassesItsTests(t *testing.T) {
	needs.Dialyzer(t)
	t.Parallel()
	p := newMixProject(t, lintElixir)
	require.NoError(t, os.CopyFS(p.dir, os.DirFS(filepath.Join(harness.Root, "examples/mnesia"))))
	require.NoError(t, os.RemoveAll(filepath.Join(p.dir, "_build")))
	p.run("mix format --check-formatted")
	p.edit("mix.exs", `\.\./\.\.`, checkout(t))
	p.run("MIX_ENV=test mix do compile --warnings-as-errors + test --warnings-as-errors && mix test")

	p.run("mkdir beams && cp _build/test/lib/shop/ebin/*.beam _build/test/lib/gonode/ebin/Elixir.Gonode.Events.beam beams")
	p.run(fmt.Sprintf("ERL_LIBS=%[1]s/root/usr/lib/erlang/lib elixir '%[2]s/internal/elixir/dialyzer.exs' %[1]s/plt beams",
		filepath.Join(filepath.Dir(p.bin), "dialyzer"), checkout(t)))
}
