package harness

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/needs"
)

// Script runs an Elixir script on the node shop@127.0.0.1. Calling enter writes an empty line to its input.
func (c *Cluster) Script(source string) (p *Program, enter func()) {
	c.T.Helper()
	file := filepath.Join(c.T.TempDir(), "script.exs")
	require.NoError(c.T, os.WriteFile(file, []byte(source), 0o600))
	var stdin io.Writer
	p = c.Shell("exec elixir --name shop@127.0.0.1 --cookie "+Cookie+" "+file, func(cmd *exec.Cmd) {
		var err error
		stdin, err = cmd.StdinPipe()
		require.NoError(c.T, err)
	})
	return p, func() {
		_, err := io.WriteString(stdin, "\n")
		require.NoError(c.T, err)
	}
}

// WithElixir runs a scenario that needs Elixir, in parallel with other tests.
func WithElixir(t *testing.T, scenario func(t *testing.T, c *Cluster)) {
	t.Helper()
	needs.Elixir(t)
	t.Parallel()
	scenario(t, NewElixirCluster(t))
}

// NewElixirCluster returns a cluster with the Erlang release of [needs.ElixirVersion].
func NewElixirCluster(t *testing.T) *Cluster {
	t.Helper()
	_, release := needs.ElixirVersion()
	return NewCluster(t, release)
}
