//go:build linux

package sdnotify

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m) }

// systemd listens on a notification socket and returns the environment that points to it.
func systemd(t *testing.T, name string) (*net.UnixConn, map[string]string) {
	t.Helper()
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c, map[string]string{"NOTIFY_SOCKET": name}
}

func from(env map[string]string) *Notifier {
	return FromEnv(func(name string) (string, bool) { v, ok := env[name]; return v, ok })
}

func receive(t *testing.T, c *net.UnixConn) string {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(5*time.Second)))
	buf := make([]byte, 4096)
	n, err := c.Read(buf)
	require.NoError(t, err)
	return string(buf[:n])
}

func TestSendsStateToSystemd(t *testing.T) {
	for _, name := range []string{filepath.Join(t.TempDir(), "notify"), "@gonode-sdnotify-" + strconv.Itoa(os.Getpid())} {
		c, env := systemd(t, name)
		n := from(env)
		require.NoError(t, n.Ready("go@h:\nup"))
		require.Equal(t, "READY=1\nSTATUS=go@h: up", receive(t, c))
		require.NoError(t, n.Stopping())
		require.Equal(t, "STOPPING=1", receive(t, c))
		before := monotonic().Microseconds()
		require.NoError(t, n.Reloading())
		text, ok := strings.CutPrefix(receive(t, c), "RELOADING=1\nMONOTONIC_USEC=")
		require.True(t, ok)
		usec, err := strconv.ParseInt(text, 10, 64)
		require.NoError(t, err)
		require.IsNonDecreasing(t, []int64{before, usec, monotonic().Microseconds()})
	}
}

func TestNoOpWithoutSystemd(t *testing.T) {
	var none *Notifier
	require.NoError(t, none.Ready(""))
	none.Watch(t.Context(), nil)
	require.NoError(t, from(nil).Stopping())
	from(nil).Watch(t.Context(), nil)
	require.ErrorContains(t, from(map[string]string{"NOTIFY_SOCKET": "/no/such/socket"}).Ready(""), "notify systemd")
}

func TestWatchdogIntervalIsReadFromEnvironment(t *testing.T) {
	own := strconv.Itoa(os.Getpid())
	for _, c := range []struct {
		usec, pid string
		want      time.Duration
	}{
		{"30000000", "", 30 * time.Second}, {"30000000", own, 30 * time.Second}, {"30000000", "1", 0}, {"x", own, 0}, {"-1", own, 0},
	} {
		env := map[string]string{"WATCHDOG_USEC": c.usec}
		if c.pid != "" {
			env["WATCHDOG_PID"] = c.pid
		}
		require.Equal(t, c.want, from(env).watchdog)
	}
}

// TestWatchNotifiesWhileAlive checks that Watch calls its liveness callback twice per watchdog interval, and sends nothing
// while the callback returns false.
func TestWatchNotifiesWhileAlive(t *testing.T) {
	c, env := systemd(t, filepath.Join(t.TempDir(), "notify"))
	synctest.Test(t, func(t *testing.T) {
		env["WATCHDOG_USEC"] = "10000000"
		ctx, cancel := context.WithCancel(t.Context())
		var calls atomic.Int32
		var dead atomic.Bool
		go from(env).Watch(ctx, func() bool { calls.Add(1); return !dead.Load() }) // exits when ctx is done
		time.Sleep(12 * time.Second)
		synctest.Wait()
		require.EqualValues(t, 3, calls.Load())
		dead.Store(true)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		require.EqualValues(t, 5, calls.Load())
		cancel()
		synctest.Wait()
	})
	for range 3 {
		require.Equal(t, "WATCHDOG=1", receive(t, c))
	}
	require.NoError(t, c.SetReadDeadline(time.Now()))
	_, err := c.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
}
