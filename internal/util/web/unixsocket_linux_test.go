package web

import (
	"io/fs"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// systemd-tmpfiles doesn't delete files with the sticky bit.
func TestSocketIsPrivateAndSticky(t *testing.T) {
	t.Chdir(t.TempDir()) // the full path may be too long for a socket
	ln, err := ListenUnix("go.sock")
	require.NoError(t, err)
	defer ln.Close()
	info, err := os.Lstat("go.sock")
	require.NoError(t, err)
	require.Equal(t, fs.ModeSocket|fs.ModeSticky|0o600, info.Mode())
}
