//go:build unix

package list

import (
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The shell's <(command) can be read only once, and Run needs it.
func TestHTTPChecksumDoesNotConsumePipe(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	_, err = w.WriteString("certificate")
	require.NoError(t, err)
	require.NoError(t, w.Close())

	h := &HTTP{CAFile: fmt.Sprintf("/dev/fd/%d", r.Fd())}
	_, err = h.FilesChecksum()
	require.NoError(t, err)
	rest, err := io.ReadAll(r)
	require.NoError(t, err)
	require.Equal(t, "certificate", string(rest))
}
