package sdnotify

import (
	"time"

	"golang.org/x/sys/unix"
)

// monotonic returns the current value of CLOCK_MONOTONIC, which systemd expects in reload messages.
func monotonic() time.Duration {
	var ts unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts) != nil {
		return 0
	}
	return time.Duration(ts.Nano())
}
