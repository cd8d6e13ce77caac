//go:build !linux

package sdnotify

import "time"

// monotonic is only needed on Linux, where systemd runs.
func monotonic() time.Duration { return 0 }
