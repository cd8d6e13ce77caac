// Package sdnotify reports the state of a service to systemd, as described in sd_notify(3). It supports units with
// Type=notify or Type=notify-reload, and the watchdog. If the process was not started by systemd, it does nothing.
package sdnotify

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

// Notifier sends messages to systemd. A nil Notifier and the zero value do nothing. Its methods may be called from any
// goroutine.
type Notifier struct {
	socket   string
	watchdog time.Duration // WatchdogSec of the unit; 0 if there is no watchdog
}

// FromEnv returns a Notifier that is configured by the environment variables that systemd sets. lookup is usually
// os.LookupEnv.
func FromEnv(lookup func(string) (string, bool)) *Notifier {
	n := &Notifier{}
	n.socket, _ = lookup("NOTIFY_SOCKET")
	if pid, ok := lookup("WATCHDOG_PID"); ok && pid != strconv.Itoa(os.Getpid()) {
		return n // the watchdog is for another process
	}
	usec, _ := lookup("WATCHDOG_USEC")
	if us, err := strconv.ParseInt(usec, 10, 64); err == nil && us > 0 {
		n.watchdog = time.Duration(us) * time.Microsecond
	}
	return n
}

func (n *Notifier) isActive() bool { return n != nil && n.socket != "" }

// Ready reports that the service has finished starting or reloading. The status argument appears in "systemctl status".
func (n *Notifier) Ready(status string) error { return n.send("READY=1", "STATUS="+oneLine(status)) }

// Stopping reports that the service is shutting down.
func (n *Notifier) Stopping() error { return n.send("STOPPING=1") }

// Reloading reports that the service is reloading its configuration. Call Ready afterwards.
func (n *Notifier) Reloading() error {
	return n.send("RELOADING=1", "MONOTONIC_USEC="+strconv.FormatInt(monotonic().Microseconds(), 10))
}

// Extend keeps extending systemd's start timeout (TimeoutStartSec) until ctx is done. The status argument appears in
// the output of "systemctl status".
func (n *Notifier) Extend(ctx context.Context, status string) {
	if !n.isActive() {
		return
	}
	ticker := time.NewTicker(extension / 3)
	defer ticker.Stop()
	for {
		// An error isn't fatal, since the next message may succeed.
		_ = n.send("EXTEND_TIMEOUT_USEC="+strconv.FormatInt(extension.Microseconds(), 10), "STATUS="+oneLine(status))
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// extension is the additional time that each message from Extend requests.
const extension = 30 * time.Second

func oneLine(s string) string { return strings.ReplaceAll(s, "\n", " ") }

// Watch feeds systemd's watchdog until ctx is done. Twice per WatchdogSec, it calls alive and notifies systemd if the
// result is true. If alive blocks or returns false for too long, systemd restarts the service. If the unit has no
// watchdog, Watch returns immediately.
func (n *Notifier) Watch(ctx context.Context, alive func() bool) {
	if !n.isActive() || n.watchdog == 0 {
		return
	}
	ticker := time.NewTicker(n.watchdog / 2)
	defer ticker.Stop()
	for {
		if alive() {
			_ = n.send("WATCHDOG=1") // an error isn't fatal, since the next message may succeed
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// sendTimeout limits how long a message waits for systemd to read it.
const sendTimeout = time.Second

func (n *Notifier) send(lines ...string) error {
	if !n.isActive() {
		return nil
	}
	// If the name begins with @, package net uses the abstract namespace.
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: n.socket, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	defer c.Close()
	_ = c.SetWriteDeadline(time.Now().Add(sendTimeout))
	if _, err := c.Write([]byte(strings.Join(lines, "\n"))); err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	return nil
}
