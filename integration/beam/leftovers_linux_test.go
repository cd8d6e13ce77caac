package beam

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRemoveLeftoversKillsOnlyProcessesWhoseOwnerHasExited(t *testing.T) {
	exited := exec.Command("true")
	require.NoError(t, exited.Run())
	start := func(owner int) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", "echo; read line")
		cmd.Env = []string{ownedBy(owner)}
		_, err := cmd.StdinPipe()
		require.NoError(t, err)
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		_, err = out.Read(make([]byte, 1)) // the program is running, so /proc shows its environment
		require.NoError(t, err)
		return cmd
	}
	leftover, inUse := start(exited.Process.Pid), start(os.Getpid())

	RemoveLeftovers()
	require.NoError(t, inUse.Process.Signal(syscall.SIGTERM))
	require.EqualError(t, leftover.Wait(), "signal: killed")
	require.EqualError(t, inUse.Wait(), "signal: terminated")
}
