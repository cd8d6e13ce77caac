package memory

import (
	"bytes"
	"os"
	"runtime"
	"syscall"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

func TestBallastIsNotResident(t *testing.T) {
	const size = 16 << 20
	// Allocate and free memory first, so that the ballast reuses pages that are already resident.
	runtime.KeepAlive(bytes.Repeat([]byte{1}, 2*size))
	runtime.GC()

	ballast := newBallast(size)
	require.Len(t, ballast, size)
	b := wholePages(ballast)
	resident := make([]byte, len(b)/os.Getpagesize())
	_, _, errno := syscall.Syscall(syscall.SYS_MINCORE, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(unsafe.Pointer(&resident[0])))
	require.Zero(t, errno)
	// Allow some resident pages, because huge pages may overlap both ends of the ballast.
	require.Less(t, bytes.Count(resident, []byte{1}), len(resident)/2, "resident pages")
}
