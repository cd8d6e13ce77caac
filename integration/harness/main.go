// Package harness contains the code that several integration test packages share: a [Cluster] of Go nodes and real
// Erlang nodes, the programs that run in it, and assertions about both.
//
// A test passes its scenario to [EachRelease] or [OneRelease], and the TestMain of its package calls [Main]. Helpers
// that only one package uses belong in that package.
package harness

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"gonode/integration/beam"
	"gonode/internal/testkit/testenv"
)

// Root is the repository's root directory, relative to a test package such as integration/cluster.
const Root = "../.."

// ReadFile returns the text of a file in the repository.
func ReadFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(Root, path))
	require.NoError(t, err)
	return string(text)
}

// Main runs the tests of a package with [testenv.Main], removes [CommandDir], and exits. It first kills the processes that
// interrupted runs have left behind.
func Main(m *testing.M) {
	beam.RemoveLeftovers()
	testenv.Main(m, goleak.Cleanup(func(code int) {
		os.RemoveAll(CommandDir())
		os.Exit(code)
	}))
}
