//go:build unix

package list

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/strategytest"
	"gonode/internal/util/program"
	"gonode/strategy"
)

func shell(script string, args ...string) *Exec {
	return &Exec{Command: append([]string{"sh", "-c", script, "sh"}, args...), Interval: time.Millisecond}
}

func TestExec(t *testing.T) {
	s := shell(`test -z "$(ls)"; echo "# by $0"; echo "$1"; echo "b@h 127.0.0.1:$PORT"`, "a@h")
	s.Dir, s.Env = t.TempDir(), []string{"PATH=" + os.Getenv("PATH"), "PORT=9100"}
	set := strategytest.Run(t, s).Next()
	require.Equal(t, "a@h b@h=127.0.0.1:9100", strategytest.Text(set))
	require.Equal(t, "program sh", set.Nodes[0].Origin)
}

// Programs inherit the environment, except for the cookie and other variables that may hold secrets.
func TestExecHidesSecretVariables(t *testing.T) {
	for _, name := range []string{"GONODE_COOKIE", "GONODE_HOOK", "GONODE_OPTION", "GONODE_SET"} {
		t.Setenv(name, "xyzzy")
	}
	t.Setenv("OURS", "kept")
	set := strategytest.Run(t, shell(`env | grep -q xyzzy && echo leak@h; echo "$OURS@h"`)).Next()
	require.Equal(t, "kept@h", strategytest.Text(set))
}

func TestExecUsesNoShell(t *testing.T) {
	dir := t.TempDir()
	s := &Exec{Command: []string{"printf", "%s", `["a@h"]`, "; touch " + dir + "/x"}}
	strategytest.Run(t, s).Next()
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestExecErrorMessages(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		says   []string
	}{
		"exit status": {"echo c@h; echo 'cannot  log\nin' >&2; exit 3", []string{"program sh: exit status 3: cannot log in"}},
		"silent":      {"exit 3", []string{"exit status 3", "try running it manually"}},
		"killed":      {"kill -9 $$", []string{"signal: killed"}},
		"bad list":    {"echo a@h; echo hello", []string{"program sh: not a list of nodes: line 2", "hello"}},
		"too much":    {"yes a@h", []string{"more than 1048576 bytes"}},
		"long error":  {"yes complaint | head -c 1000000 >&2; echo last words >&2; exit 1", []string{"complaint last words"}},
	} {
		t.Run(name, func(t *testing.T) {
			flag := filepath.Join(t.TempDir(), "flag")
			r := strategytest.Run(t, shell(`if [ -e "$1" ]; then `+c.script+"\nelse echo a@h; echo b@h; touch $1; fi", flag))
			require.Equal(t, "a@h b@h", r.Text())
			set := r.Next()
			require.Empty(t, set.Nodes)
			for _, says := range c.says {
				require.ErrorContains(t, set.Partial, says)
			}
			require.Less(t, len(set.Partial.Error()), 2300)
		})
	}
}

func TestExecProgramNotFound(t *testing.T) {
	set := strategytest.Run(t, &Exec{Command: []string{"there-is-no-such-program", "secret"}}).Next()
	require.Empty(t, set.Nodes)
	require.ErrorIs(t, set.Partial, exec.ErrNotFound)
	require.ErrorContains(t, set.Partial, "install it")
	require.NotContains(t, set.Partial.Error(), "secret")
}

// waitForExit waits until the process whose ID is in pidFile has exited.
func waitForExit(t *testing.T, pidFile string) {
	t.Helper()
	text, err := os.ReadFile(pidFile)
	require.NoError(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		return err != nil || strings.Contains(string(stat), ") Z ") || syscall.Kill(pid, 0) != nil
	}, 10*time.Second, 5*time.Millisecond, "process %d lives on", pid)
}

func TestExecTimeoutKillsProcessGroup(t *testing.T) {
	pid := filepath.Join(t.TempDir(), "pid")
	// On a busy machine, the shell may be killed before it starts its child, so retry with longer timeouts.
	for timeout := 300 * time.Millisecond; timeout < 30*time.Second; timeout *= 4 {
		s := shell(`sleep 1000 & echo $! > "$1"; echo a@h; wait`, pid)
		s.Timeout, s.Interval = timeout, time.Hour // run only once, so that the pid file isn't overwritten
		begin := time.Now()
		set := strategytest.Run(t, s).Next()
		require.Less(t, time.Since(begin), timeout+10*time.Second)
		require.Empty(t, set.Nodes)
		require.ErrorIs(t, set.Partial, program.ErrTimeout)
		require.ErrorContains(t, set.Partial, "killed after "+timeout.String())
		if text, _ := os.ReadFile(pid); len(text) > 0 {
			break
		}
	}
	waitForExit(t, pid)
}

// If a child process outlives the program, the strategy kills it instead of waiting for it to exit.
func TestExecKillsOrphanedChild(t *testing.T) {
	pid := filepath.Join(t.TempDir(), "pid")
	s := shell(`sleep 1000 & echo $! > "$1"; echo a@h`, pid)
	s.Interval = time.Hour // run only once, so that the pid file isn't overwritten
	set := strategytest.Run(t, s).Next()
	require.ErrorContains(t, set.Partial, "left behind a process")
	waitForExit(t, pid)
}

func TestExecKillsProgramOnCancel(t *testing.T) {
	pid := filepath.Join(t.TempDir(), "pid")
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	s := shell(`echo $$ > "$1.tmp"; mv "$1.tmp" "$1"; sleep 1000`, pid)
	go func() { done <- s.Run(ctx, make(chan strategy.Set)) }() // exits before the test returns
	require.Eventually(t, func() bool { _, err := os.Stat(pid); return err == nil }, 10*time.Second, time.Millisecond)
	cancel()
	require.ErrorIs(t, <-done, context.Canceled)
	waitForExit(t, pid)
}

func TestExecCheck(t *testing.T) {
	require.NoError(t, (&Exec{Command: []string{"x"}}).Check())
	s := &Exec{Env: []string{"A=b", "secret"}}
	err := s.Check()
	for _, want := range []string{"exec: Command: is missing", "exec: Env[1]: "} {
		require.ErrorContains(t, err, want)
	}
	require.NotContains(t, err.Error(), "secret")
	var field *strategy.FieldError
	require.ErrorAs(t, s.Run(t.Context(), nil), &field)
}
