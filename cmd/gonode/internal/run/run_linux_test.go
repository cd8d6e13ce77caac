package run

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"gonode/epmd"
	"gonode/internal/cli"
	"gonode/internal/daemon/service"
	"gonode/internal/testkit/freeport"
	"gonode/node"
)

// openOutput returns both ends of a pseudoterminal or a pipe.
func openOutput(t *testing.T, terminal bool) (r, w *os.File) {
	t.Helper()
	var err error
	if terminal {
		var fd int
		fd, err = unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		require.NoError(t, err)
		r = os.NewFile(uintptr(fd), "/dev/ptmx")
		require.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
		var number uint32
		number, err = unix.IoctlGetUint32(fd, unix.TIOCGPTN)
		require.NoError(t, err)
		w, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	} else {
		r, w, err = os.Pipe()
	}
	require.NoError(t, err)
	t.Cleanup(func() { r.Close(); w.Close() })
	require.NoError(t, r.SetReadDeadline(time.Now().Add(time.Minute)))
	return r, w
}

// readUntil reads lines up to the first one that matches pattern.
func readUntil(t *testing.T, r *bufio.Reader, pattern string) (text string) {
	t.Helper()
	for re := regexp.MustCompile(pattern); !re.MatchString(text); {
		line, err := r.ReadString('\n')
		text += line
		require.NoError(t, err, "no %s in:\n%s", pattern, text)
	}
	return text
}

// The log omits "node up" and "node down" only if it shares a terminal with the printed events. Likewise, the events use
// the log's short time format only if both go to a terminal.
func TestNodeEventsAppearOnceOnSharedTerminal(t *testing.T) {
	for _, tt := range []struct {
		name           string
		stdout, stderr bool // whether each stream is a terminal
		flags          string
		up, down       bool // whether the log should contain "node up" and "node down"
	}{
		{name: "terminal", stdout: true, stderr: true},
		{name: "waiting for members", stdout: true, stderr: true, flags: "--wait forever --min-members 1", up: true},
		{name: "debug level", stdout: true, stderr: true, flags: "--log-level debug", up: true, down: true},
		{name: "output without up and down", stdout: true, stderr: true, flags: "-o name", up: true, down: true},
		{name: "redirected log", stdout: true, up: true, down: true},
		{name: "redirected output", stderr: true, up: true, down: true},
		{name: "no terminal", up: true, down: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			output, stdout := openOutput(t, tt.stdout)
			log, stderr := openOutput(t, tt.stderr)
			env := map[string]string{"GONODE_COOKIE": "secret", "XDG_RUNTIME_DIR": t.TempDir()}
			a := &cli.App{Stdout: stdout, Stderr: stderr, LookupEnv: func(name string) (string, bool) {
				value, ok := env[name]
				return value, ok
			}}
			cmd := Run(a)
			a.Prepare(cmd)
			address := fmt.Sprintf("127.0.0.1:%d", freeport.Get())
			args := strings.Fields("--name go@127.0.0.1 --epmd none --listen " + address + " " + tt.flags)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			code := make(chan int, 1)
			go func() { // exits when ctx is done
				defer stderr.Close()
				code <- a.Execute(ctx, cmd, args)
			}()
			logLines := bufio.NewReader(log)
			readUntil(t, logLines, "node started")

			peer, err := node.Start(ctx, node.Config{
				Name: "peer@127.0.0.1", Cookie: "secret", EPMD: epmd.None, Logger: slog.New(slog.DiscardHandler),
				Resolve: func(context.Context, string) (string, error) { return address, nil },
			})
			require.NoError(t, err)
			defer service.Leave(peer, service.ShutdownTime)
			require.NoError(t, peer.Connect(ctx, "go@127.0.0.1"))
			eventLines := bufio.NewReader(output)
			upLine := readUntil(t, eventLines, "peer@")
			if tt.flags != "-o name" {
				timeFormat := `^\d{4}-\d\d-\d\dT\S+Z `
				if tt.stdout && tt.stderr {
					timeFormat = `^(\x1b\[2m)?\d\d:\d\d:\d\d(\x1b\[0m)? `
				}
				require.Regexp(t, timeFormat, upLine)
			}
			require.NoError(t, service.Leave(peer, service.ShutdownTime))
			readUntil(t, eventLines, "peer@")

			cancel()
			rest, _ := io.ReadAll(logLines) // reading from a closed terminal returns an error instead of EOF
			require.Equal(t, cli.ExitOK, <-code)
			require.Equal(t, tt.up, strings.Contains(string(rest), "node up"), "%s", rest)
			require.Equal(t, tt.down, strings.Contains(string(rest), "node down"), "%s", rest)
		})
	}
}
