package list

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/strategytest"
	"gonode/internal/testkit/testenv"
	"gonode/strategy"
)

func TestMain(m *testing.M) { testenv.Main(m) }

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func TestFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		path := filepath.Join(dir, "nodes")
		write(t, path, "a@h\nb@h 127.0.0.1:9100\n")
		begin := time.Now()
		r := strategytest.Run(t, &File{Path: path})
		set := r.Next()
		require.Equal(t, "a@h b@h=127.0.0.1:9100", strategytest.Text(set))
		require.Less(t, time.Since(begin), time.Second)
		require.Equal(t, "file "+path, set.Nodes[0].Origin)
		require.NoError(t, set.Partial)

		write(t, path, "a@h\nc@h\n")
		require.Equal(t, "a@h c@h", r.Text())

		write(t, path+".new", `["d@h"]`)
		require.NoError(t, os.Rename(path+".new", path))
		require.Equal(t, "d@h", r.Text(), "put in place by renaming, as JSON")

		write(t, path, "a@h\nnonsense\n")
		set = r.Next()
		require.Empty(t, set.Nodes)
		require.ErrorContains(t, set.Partial, path+": not a list of nodes: line 2: invalid node name \"nonsense\"")

		require.NoError(t, os.Remove(path))
		set = r.Next()
		require.ErrorIs(t, set.Partial, fs.ErrNotExist)

		write(t, path, "# nobody\n")
		require.Empty(t, r.Text(), "an empty list is valid")
	})
}

// TestFileIsRereadAfterConfigMapUpdate replaces a file as Kubernetes does. The file is a symbolic link into
// "..data", which is itself a link to the directory that holds the latest version.
func TestFileIsRereadAfterConfigMapUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		version := func(name, text string) {
			require.NoError(t, os.Mkdir(filepath.Join(dir, name), 0o700))
			write(t, filepath.Join(dir, name, "nodes"), text)
			require.NoError(t, os.Symlink(name, filepath.Join(dir, "..data_tmp")))
			require.NoError(t, os.Rename(filepath.Join(dir, "..data_tmp"), filepath.Join(dir, "..data")))
		}
		version("..1", "a@h")
		require.NoError(t, os.Symlink("..data/nodes", filepath.Join(dir, "nodes")))
		r := strategytest.Run(t, &File{Path: filepath.Join(dir, "nodes")})
		require.Equal(t, "a@h", r.Text())
		version("..2", "b@h")
		require.NoError(t, os.RemoveAll(filepath.Join(dir, "..1")))
		require.Equal(t, "b@h", r.Text())
	})
}

func TestFileCanBeCreatedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "nodes")
		r := strategytest.Run(t, &File{Path: path, Interval: time.Minute})
		set := r.Next()
		require.Empty(t, set.Nodes)
		require.ErrorIs(t, set.Partial, fs.ErrNotExist)
		begin := time.Now()
		write(t, path, "a@h")
		require.Equal(t, "a@h", r.Text())
		require.InDelta(t, time.Minute, time.Since(begin), float64(10*time.Second))
	})
}

func TestFileCheck(t *testing.T) {
	require.NoError(t, (&File{Path: "x"}).Check())
	require.ErrorContains(t, (&File{}).Check(), "file: Path: is missing")
	var field *strategy.FieldError
	require.ErrorAs(t, (&File{}).Run(t.Context(), nil), &field)
	require.Equal(t, "Path", field.Field)
}
