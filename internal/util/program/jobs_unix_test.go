//go:build unix

package program

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// jobScript starts a job that waits for a line in the pipe $0/gate, prints more than a pipe can hold, and creates $0/finished.
const jobScript = `echo started; (read line < "$0/gate"; head -c 200000 /dev/zero && echo >&2 && : > "$0/finished") &`

// jobDirectory returns the directory for jobScript, and a function that lets the job print and waits for it to finish.
func jobDirectory(t *testing.T) (dir string, finish func()) {
	dir = t.TempDir()
	require.NoError(t, syscall.Mkfifo(filepath.Join(dir, "gate"), 0o600))
	gate, err := os.OpenFile(filepath.Join(dir, "gate"), os.O_RDWR, 0)
	require.NoError(t, err)
	t.Cleanup(func() { gate.Close() })
	return dir, func() {
		_, err := gate.WriteString("go\n")
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			_, err := os.Stat(filepath.Join(dir, "finished"))
			return err == nil
		}, time.Minute, 10*time.Millisecond)
	}
}

func TestBackgroundJobCanPrintAfterThisProcessHasExited(t *testing.T) {
	const variable = "TEST_JOB_DIRECTORY"
	if dir := os.Getenv(variable); dir != "" {
		output, err := sh(jobScript, dir).Tail(t.Context())
		require.NoError(t, err)
		require.Equal(t, "started", output)
		return
	}
	dir, finish := jobDirectory(t)
	t.Setenv(variable, dir)
	output, err := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$").CombinedOutput()
	require.NoError(t, err, string(output))
	finish()
}

func TestBackgroundJobCanPrintIfCatIsMissing(t *testing.T) {
	dir, finish := jobDirectory(t)
	p := sh(jobScript, dir)
	p.Env = Environ()
	t.Setenv("PATH", t.TempDir())
	require.NoError(t, p.Run(t.Context()))
	finish()
}
