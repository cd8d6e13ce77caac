//go:build unix

package service

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// awaitClosed returns when the pipe has no writers left. It doesn't read from the pipe, because the program may need
// the data.
func awaitClosed(pipe *os.File) {
	state := []unix.PollFd{{Fd: int32(pipe.Fd()), Events: unix.POLLHUP}}
	for {
		_, _ = unix.Poll(state, -1) // fails only if a signal interrupts it
		if state[0].Revents != 0 {
			return
		}
		time.Sleep(100 * time.Millisecond) // avoid a busy loop on macOS, where Poll returns as long as there is unread data
	}
}
