package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/needs"
)

// Program is a running shell command.
type Program struct {
	T              *testing.T
	line           string
	Cmd            *exec.Cmd
	Stdout, Stderr SyncBuffer
	read           int           // offset in Stdout up to which Prints has searched
	Done           chan struct{} // closed when the program has exited
}

// Example builds the example programs, and then calls Shell.
func (c *Cluster) Example(line string, change ...func(*exec.Cmd)) *Program {
	c.T.Helper()
	require.NoError(c.T, buildExamples())
	return c.Shell(line, change...)
}

// Shell starts a shell command with gonode, Erlang and Elixir in its PATH, and the cluster's cookie and epmd port in
// its environment. Any processes that are still running at the end of the test are killed.
func (c *Cluster) Shell(line string, change ...func(*exec.Cmd)) *Program {
	c.T.Helper()
	require.NoError(c.T, BuildCommand())
	lab, err := beam.Open()
	require.NoError(c.T, err)
	erlang, err := lab.Programs(c.Release)
	require.NoError(c.T, err)
	elixir, _ := needs.ElixirVersion()
	p := &Program{
		T:    c.T,
		line: line,
		Cmd:  exec.CommandContext(c.T.Context(), "/bin/sh", "-c", line),
		Done: make(chan struct{}),
	}
	p.Cmd.Env = append(os.Environ(),
		"PATH="+strings.Join(
			[]string{CommandDir(), erlang, filepath.Join(filepath.Dir(erlang), elixir), os.Getenv("PATH")}, ":",
		), "GONODE_COOKIE="+Cookie, fmt.Sprintf("ERL_EPMD_PORT=%d", c.EPMD.Port),
		"XDG_RUNTIME_DIR="+c.Sockets,
		"GONODE_ERROR_PERIOD=1500ms") // so that gonode doctor doesn't take 10 seconds
	p.Cmd.Stdout, p.Cmd.Stderr = &p.Stdout, &p.Stderr
	p.Cmd.WaitDelay = 2 * Patience // in case a child process keeps the output open
	KillWithChildren(p.Cmd)
	for _, f := range change {
		f(p.Cmd)
	}
	require.NoError(c.T, p.Cmd.Start())
	go func() { // exits when the program does
		defer close(p.Done)
		_ = p.Cmd.Wait()
	}()
	c.T.Cleanup(func() {
		<-p.Done
		if c.T.Failed() {
			c.T.Logf("$ %s\n%s%s", line, &p.Stdout, &p.Stderr)
		}
	})
	return p
}

// Gonode starts gonode with the given arguments, which are in shell syntax.
func (c *Cluster) Gonode(line string) *Program {
	c.T.Helper()
	return c.Shell("exec gonode " + line)
}

// Prints waits until the program prints a line that matches pattern, and returns the line. Each call continues after
// the previous match.
func (p *Program) Prints(pattern string) string {
	p.T.Helper()
	re := regexp.MustCompile(pattern)
	for begin := time.Now(); ; Pause(begin) {
		ended := p.Ended()
		for line := range strings.Lines(p.Stdout.String()[p.read:]) {
			if !strings.HasSuffix(line, "\n") {
				break
			}
			p.read += len(line)
			if re.MatchString(line) {
				return line
			}
		}
		require.False(p.T, ended, "%q ended without printing %s", p.line, pattern)
		require.Less(p.T, time.Since(begin), Patience, "%q never printed %s", p.line, pattern)
	}
}

// Ended reports whether the program has exited.
func (p *Program) Ended() bool {
	select {
	case <-p.Done:
		return true
	default:
		return false
	}
}

// Exits waits for the program to exit and checks its exit code.
func (p *Program) Exits(code int) {
	p.T.Helper()
	Eventually(p.T, p.line+" has ended", p.Ended)
	require.Equal(p.T, code, p.Cmd.ProcessState.ExitCode(), "exit code of %q\n%s%s", p.line, &p.Stdout, &p.Stderr)
}

// StderrWithoutProgress returns the standard error without the note that gonode prints if a command on the given node is slow.
func (p *Program) StderrWithoutProgress(node string) string {
	return strings.Replace(p.Stderr.String(), "gonode: waiting for "+node+" ...\n", "", 1)
}

// Stop sends a signal and checks that the program exits with code 0.
func (p *Program) Stop(signal syscall.Signal) {
	p.T.Helper()
	require.NoError(p.T, p.Cmd.Process.Signal(signal))
	p.Exits(0)
}

// PeakMemory returns a program's peak resident memory in bytes.
func PeakMemory(t *testing.T, p *Program) int {
	t.Helper()
	return statusBytes(t, p, "VmHWM")
}

// FileMemory returns how many bytes of a program's resident memory are pages of files, such as its executable.
func FileMemory(t *testing.T, p *Program) int {
	t.Helper()
	return statusBytes(t, p, "RssFile")
}

// statusBytes returns a size field from the program's /proc/PID/status, in bytes.
func statusBytes(t *testing.T, p *Program, field string) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	require.NoError(t, err)
	found := regexp.MustCompile(field + `:\s+(\d+) kB`).FindSubmatch(status)
	require.NotNil(t, found)
	kilobytes, err := strconv.Atoi(string(found[1]))
	require.NoError(t, err)
	return kilobytes << 10
}
