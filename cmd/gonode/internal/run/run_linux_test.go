package run

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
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

// The log omits "node up" and "node down" if it shares a terminal with the printed events, but not if one of them goes
// elsewhere. Likewise, the events use the log's short time format only if both go to a terminal.
func TestNodeEventsAppearOnceOnSharedTerminal(t *testing.T) {
	for _, tt := range []struct {
		name           string
		stdout, stderr bool // whether each stream is a terminal
		flags          string
		up, down       bool // whether the log should contain "node up" and "node down"
	}{
		{name: "terminal", stdout: true, stderr: true},
		{name: "waiting for members", stdout: true, stderr: true, flags: "--wait forever --min-members 2"},
		{name: "debug level", stdout: true, stderr: true, flags: "--log-level debug", up: true, down: true},
		{name: "output without up and down", stdout: true, stderr: true, flags: "-o name", up: true, down: true},
		{name: "redirected log", stdout: true, up: true, down: true},
		{name: "redirected output", stderr: true, up: true, down: true},
		{name: "no terminal", up: true, down: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			output, stdout := openOutput(t, tt.stdout)
			log, stderr := openOutput(t, tt.stderr)
			address, stop := startRun(t, stdout, stderr, tt.flags)
			logLines := bufio.NewReader(log)
			readUntil(t, logLines, "node started")

			peer := startPeer(t, address)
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

			stop()
			stderr.Close()
			rest, _ := io.ReadAll(logLines) // reading from a closed terminal returns an error instead of EOF
			require.Equal(t, tt.up, strings.Contains(string(rest), "node up"), "%s", rest)
			require.Equal(t, tt.down, strings.Contains(string(rest), "node down"), "%s", rest)
		})
	}
}

func TestNodeEventsAppearOnceInSharedFile(t *testing.T) {
	const printed = `^\S+Z node up   peer@127.0.0.1\n\S+Z node down peer@127.0.0.1 connection_closed\n$`
	for _, tt := range []struct{ name, flags, want string }{
		{"default", "", printed},
		{"waiting for members", "--wait forever --min-members 2", printed},
		{"quiet log", "--log-level warn", printed},
		{"JSON log", "--log-format json", `^{.*"msg":"node up".*\n{.*"msg":"node down".*\n$`},
		{"text log", "--log-format text", `^time=.*msg="node up".*\ntime=.*msg="node down".*\n$`},
		{"quiet JSON log", "--log-format json --log-level warn", `^\S+Z up   peer@.*\n\S+Z down peer@.*\n$`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "log")
			open := func() *os.File {
				f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
				require.NoError(t, err)
				t.Cleanup(func() { f.Close() })
				return f
			}
			linesAboutPeer := func() string {
				text, _ := os.ReadFile(path)
				return strings.Join(regexp.MustCompile(`.*peer@.*\n`).FindAllString(string(text), -1), "")
			}
			await := func(word string) {
				require.Eventually(t, func() bool { return strings.Contains(linesAboutPeer(), word) }, time.Minute, time.Millisecond)
			}
			address, stop := startRun(t, open(), open(), tt.flags)
			peer := startPeer(t, address)
			await("up")
			require.NoError(t, service.Leave(peer, service.ShutdownTime))
			await("down")
			stop()
			require.Regexp(t, tt.want, linesAboutPeer())
		})
	}
}

// The command exits when it can't print an event, so it has to print them even if the log in the same pipe has them too.
func TestEventsArePrintedToPipeWithStructuredLog(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	defer w.Close()
	require.NoError(t, r.SetReadDeadline(time.Now().Add(time.Minute)))
	address, stop := startRun(t, w, w, "--log-format json")
	defer stop()
	startPeer(t, address)
	readUntil(t, bufio.NewReader(r), "Z up   peer@")
}

// startRun runs the command until stop is called, and returns the address that its node is about to listen on.
func startRun(t *testing.T, stdout, stderr *os.File, flags string) (address string, stop func()) {
	env := map[string]string{"GONODE_COOKIE": "secret", "XDG_RUNTIME_DIR": t.TempDir()}
	a := &cli.App{Stdout: stdout, Stderr: stderr, LookupEnv: func(name string) (string, bool) {
		value, ok := env[name]
		return value, ok
	}}
	cmd := Run(a)
	a.Prepare(cmd)
	address = fmt.Sprintf("127.0.0.1:%d", freeport.Get())
	args := strings.Fields("--name go@127.0.0.1 --epmd none --listen " + address + " " + flags)
	ctx, cancel := context.WithCancel(t.Context())
	code := make(chan int, 1)
	go func() { code <- a.Execute(ctx, cmd, args) }() // exits when ctx is done
	return address, func() {
		cancel()
		require.Equal(t, cli.ExitOK, <-code)
	}
}

// startPeer starts peer@127.0.0.1, and connects it to the node at address as soon as that node listens.
func startPeer(t *testing.T, address string) *node.Node {
	peer, err := node.Start(t.Context(), node.Config{
		Name: "peer@127.0.0.1", Cookie: "secret", EPMD: epmd.None, Logger: slog.New(slog.DiscardHandler),
		Resolve: func(context.Context, string) (string, error) { return address, nil },
	})
	require.NoError(t, err)
	t.Cleanup(func() { service.Leave(peer, service.ShutdownTime) })
	require.Eventually(t, func() bool { return peer.Connect(t.Context(), "go@127.0.0.1") == nil }, time.Minute, 10*time.Millisecond)
	return peer
}
