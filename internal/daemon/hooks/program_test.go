//go:build unix

package hooks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/events"
)

const patience = 30 * time.Second

// fixture is a running Runner with its hub and log.
type fixture struct {
	*Runner
	hub  events.Hub
	log  logBuffer
	done chan error
}

type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func runHooks(t *testing.T, ctx context.Context, hooks ...Hook) *fixture {
	t.Helper()
	r := &fixture{done: make(chan error, 1)}
	var err error
	logger := slog.New(slog.NewTextHandler(&r.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	r.Runner, err = New(Config{Self: "go@h", Hub: &r.hub, Hooks: hooks, Logger: logger})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(ctx)
	go func() { r.done <- r.Run(ctx) }() // exits when the hub closes or ctx is done
	t.Cleanup(func() {
		cancel()
		r.hub.Close()
	})
	return r
}

// finish closes the hub and waits until all queued events are handled.
func (r *fixture) finish(t *testing.T) []Stats {
	t.Helper()
	require.Eventually(t, func() bool { return r.hub.Stats().Subscribers == len(r.hooks) }, patience, time.Millisecond)
	r.hub.Close()
	select {
	case err := <-r.done:
		require.NoError(t, err)
	case <-time.After(patience):
		require.FailNow(t, "the Runner doesn't end")
	}
	return r.Stats()
}

func TestProgramReceivesEventInEnvironmentAndOnStdin(t *testing.T) {
	t.Setenv("GONODE_COOKIE", "monster")
	t.Setenv("GONODE_OPTION", "secret=monster")
	t.Setenv("NOTIFY_SOCKET", "/run/x")
	dir := t.TempDir()
	script := `{ env | grep -vE '^GONODE_(TEST|OTP)' | grep -E '^(GONODE_|NOTIFY_|OURS=)' | sort; echo "in: $(cat)"; } > "$0/$GONODE_EVENT"`
	t.Setenv("OURS", "kept")
	r := runHooks(t, t.Context(), Hook{Name: "it", Command: []string{"/bin/sh", "-c", script, dir}, Events: Filter{"*"}})
	at := time.Date(2026, 5, 4, 3, 2, 1, 0, time.UTC)
	r.hub.Publish(events.NodeUp{Node: "a@h", Hidden: true, Creation: 7, ConnectionID: 8, Time: at})
	r.hub.Publish(events.NodeDown{Node: "a@h", Reason: gen.Atom("net_tick_timeout"), Err: errors.New("silence"), Time: at})
	r.hub.Publish(events.Decision{Kind: "failed", Node: "a@h", Source: "dns", Reason: "no\x00", Time: at})
	stats := r.finish(t)
	require.Equal(t, []Stats{{Name: "it", OK: 3}}, stats, r.log.String())

	all := func(values map[string]string) string {
		var b strings.Builder
		fmt.Fprintf(&b, "GONODE_EVENT=%s\n", values["EVENT"])
		const names = "CAUSE CONNECTION_ID CREATION ERROR HIDDEN HOOK ID INITIAL KIND LEVEL MEMBERS NODE PROBLEM REASON REMEDY SELF SEQ " +
			"SOURCE TEXT TIME"
		for name := range strings.FieldsSeq(names) {
			fmt.Fprintf(&b, "GONODE_EVENT_%s=%s\n", name, values[name])
		}
		return b.String() + "OURS=kept\n"
	}
	const stamp = "2026-05-04T03:02:01Z"
	requireFile(t, filepath.Join(dir, "nodeup"), all(map[string]string{
		"CONNECTION_ID": "8", "CREATION": "7", "EVENT": "nodeup", "HIDDEN": "true", "HOOK": "it", "INITIAL": "false",
		"MEMBERS": "0", "NODE": "a@h", "SELF": "go@h", "SEQ": "1", "TIME": stamp, "TEXT": "a@h is up",
	})+`in: {"v":1,"time":"2026-05-04T03:02:01Z","event":"nodeup","self":"go@h","seq":1,"node":"a@h","hidden":true,`+
		`"initial":false,"creation":7,"connection_id":8,"text":"a@h is up"}`+"\n")
	requireFile(t, filepath.Join(dir, "decision"), all(map[string]string{
		"EVENT": "decision", "HOOK": "it", "MEMBERS": "0", "NODE": "a@h", "SELF": "go@h", "SEQ": "3", "TIME": stamp,
		"KIND": "failed", "SOURCE": "dns", "TEXT": "failed a@h (dns): no", "REASON": "no",
	})+`in: {"v":1,"time":"2026-05-04T03:02:01Z","event":"decision","self":"go@h","seq":3,"kind":"failed","node":"a@h",`+
		`"source":"dns","reason":"no\u0000","text":"failed a@h (dns): no\u0000"}`+"\n")
	down, err := os.ReadFile(filepath.Join(dir, "nodedown"))
	require.NoError(t, err)
	require.Contains(t, string(down), "GONODE_EVENT_REASON=net_tick_timeout\n")
	require.Contains(t, string(down), "GONODE_EVENT_ERROR=silence\n")
}

// TestStartupLogListsHooksWithoutSecrets checks that the log shows which hooks run for which events, but omits anything
// that may be secret.
func TestStartupLogListsHooksWithoutSecrets(t *testing.T) {
	var all []Hook
	for _, spec := range []string{
		"nodeup=/bin/true greet --key xyzzy", "nodedown=true page", "https://me:xyzzy@h/xyzzy", "TOKEN=xyzzy true",
	} {
		h, err := Parse(spec)
		require.NoError(t, err)
		all = append(all, h)
	}
	r := runHooks(t, t.Context(), all...)
	r.finish(t)
	require.Contains(t, r.log.String(),
		`msg="hooks started" hooks="[nodeup=true nodedown=true-2 nodeup,nodedown=h nodeup,nodedown=sh]"`)
	require.NotContains(t, r.log.String(), "xyzzy")
}

func TestEndOfOutputIsLoggedAtDebugLevel(t *testing.T) {
	r := runHooks(t, t.Context(), Hook{Command: shell("seq 100000; echo done >&2")})
	r.hub.Publish(events.NodeUp{Node: "a@h"})
	r.finish(t)
	require.Regexp(t, `level=DEBUG msg="hook ran" .* output=".* 100000 done"`, r.log.String())
	require.Less(t, len(r.log.String()), 3000)
}

// requireFile compares the content of a file with want. It ignores the number of members, which depends on when the
// program ran.
func requireFile(t *testing.T, path, want string) {
	t.Helper()
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, want, strings.ReplaceAll(string(got), "GONODE_EVENT_MEMBERS=1\n", "GONODE_EVENT_MEMBERS=0\n"))
}

func TestFailedProgramsAreCountedAndLogged(t *testing.T) {
	r := runHooks(t, t.Context(),
		Hook{Name: "bad", Command: []string{"/bin/sh", "-c", "echo the disk is full >&2; exit 3"}},
		Hook{Name: "missing", Command: []string{"/no/such/program"}},
		Hook{Name: "good", Command: []string{"true"}},
		Hook{Name: "background", Command: []string{"/bin/sh", "-c", "sleep 2 &"}})
	r.hub.Publish(events.NodeUp{Node: "a@h"})
	require.Equal(t, []Stats{
		{Name: "bad", Failed: 1}, {Name: "missing", Failed: 1}, {Name: "good", OK: 1}, {Name: "background", OK: 1},
	}, r.finish(t))
	require.Contains(t, r.log.String(), "exit status 3: the disk is full")
	require.Contains(t, r.log.String(), "no such file")
}

func TestTimeoutKillsProcessGroup(t *testing.T) {
	pids := filepath.Join(t.TempDir(), "pids")
	// Retry with a longer timeout, because on a busy machine the shell may be killed before it has started its children.
	for timeout := 300 * time.Millisecond; timeout < patience; timeout *= 4 {
		r := runHooks(t, t.Context(), Hook{
			Name: "slow", Timeout: timeout,
			Command: []string{"/bin/sh", "-c", `trap '' TERM; sleep 100 & echo $! $$ > "$0"; sleep 100`, pids},
		})
		r.hub.Publish(events.NodeUp{Node: "a@h"})
		require.Equal(t, []Stats{{Name: "slow", TimedOut: 1}}, r.finish(t))
		require.Contains(t, r.log.String(), "timeout: killed after "+timeout.String())
		if text, _ := os.ReadFile(pids); len(text) > 0 {
			break
		}
	}
	requireDead(t, pids)
}

// requireDead waits until the processes listed in a file have exited. Zombies that init hasn't reaped count as exited.
func requireDead(t *testing.T, pids string) {
	t.Helper()
	text, err := os.ReadFile(pids)
	require.NoError(t, err)
	require.Len(t, strings.Fields(string(text)), 2)
	for field := range strings.FieldsSeq(string(text)) {
		pid, err := strconv.Atoi(field)
		require.NoError(t, err)
		require.Eventually(t, func() bool { return !alive(pid) }, patience, time.Millisecond, "process %d", pid)
	}
}

func alive(pid int) bool {
	if syscall.Kill(pid, 0) != nil {
		return false
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err != nil || !strings.Contains(string(stat), ") Z ")
}

// TestCancelingContextKillsRunningPrograms checks that Run kills running programs and returns the cause when its context is
// canceled.
func TestCancelingContextKillsRunningPrograms(t *testing.T) {
	pids := filepath.Join(t.TempDir(), "pids")
	ctx, cancel := context.WithCancelCause(t.Context())
	r := runHooks(t, ctx, Hook{Command: []string{"/bin/sh", "-c", `sleep 100 & echo $! $$ > "$0"; sleep 100`, pids}})
	r.hub.Publish(events.NodeUp{Node: "a@h"})
	require.Eventually(t, func() bool {
		text, _ := os.ReadFile(pids)
		return bytes.HasSuffix(text, []byte("\n"))
	}, patience, time.Millisecond)
	require.Equal(t, 1, r.Stats()[0].Running)
	why := errors.New("enough")
	cancel(why)
	require.ErrorIs(t, <-r.done, why)
	requireDead(t, pids)
}

// TestFullQueueSkipsEventsAndKeepsOrder checks that one worker keeps the order of events, and that a full queue skips
// and counts events without blocking the node.
func TestFullQueueSkipsEventsAndKeepsOrder(t *testing.T) {
	dir := t.TempDir()
	gate, out := filepath.Join(dir, "gate"), filepath.Join(dir, "out")
	require.NoError(t, syscall.Mkfifo(gate, 0o600))
	r := runHooks(t, t.Context(), Hook{
		Command: []string{"/bin/sh", "-c", `read x < "$0"; echo $GONODE_EVENT $GONODE_EVENT_NODE >> "$1"`, gate, out},
		Queue:   10,
	})
	r.hub.Publish(events.NodeUp{Node: "first@h"})
	require.Eventually(t, func() bool { return r.Stats()[0].Running == 1 }, patience, time.Millisecond)
	for range 100 {
		r.hub.Publish(events.NodeUp{Node: "a@h"})
		r.hub.Publish(events.NodeDown{Node: "a@h"})
	}
	r.hub.Publish(events.NodeUp{Node: "b@h"})
	require.LessOrEqual(t, r.Stats()[0].Queued, 12)
	open, err := os.OpenFile(gate, os.O_RDWR, 0)
	require.NoError(t, err)
	defer open.Close()
	_, err = open.WriteString(strings.Repeat("go\n", 100))
	require.NoError(t, err)
	st := r.finish(t)[0]
	require.NotZero(t, st.Skipped)
	require.EqualValues(t, 202, st.OK+st.Skipped)
	got, err := os.ReadFile(out)
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(got)), "\n")
	require.Equal(t, "nodeup first@h", lines[0])
	require.Equal(t, "nodeup b@h", lines[len(lines)-1])
	for i, line := range lines[1 : len(lines)-1] {
		require.Equal(t, []string{"nodeup a@h", "nodedown a@h"}[i%2], line, "they take turns")
	}
}

func TestNumberOfConcurrentProgramsIsLimited(t *testing.T) {
	gate := filepath.Join(t.TempDir(), "gate")
	require.NoError(t, syscall.Mkfifo(gate, 0o600))
	r := runHooks(t, t.Context(), Hook{Command: []string{"/bin/sh", "-c", `read x < "$0"`, gate}, Concurrency: 3})
	for i := range 8 {
		r.hub.Publish(events.NodeUp{Node: fmt.Sprintf("n%d@h", i)})
	}
	require.Eventually(t, func() bool { return r.Stats()[0].Running == 3 && r.Stats()[0].Queued >= 5 }, patience, time.Millisecond)
	open, err := os.OpenFile(gate, os.O_RDWR, 0)
	require.NoError(t, err)
	defer open.Close()
	_, err = open.WriteString(strings.Repeat("go\n", 100))
	require.NoError(t, err)
	require.EqualValues(t, 8, r.finish(t)[0].OK)
}

func TestHookThatCannotRunIsReportedAtStartup(t *testing.T) {
	notExecutable := filepath.Join(t.TempDir(), "page")
	require.NoError(t, os.WriteFile(notExecutable, nil, 0o600))
	for _, c := range []struct {
		command []string
		want    string
	}{
		{[]string{"no-such-pager"}, "executable file not found"},
		{shell("no-such-pager --key secret"), "the shell can't find no-such-pager"},
		{shell(notExecutable + " --key secret"), "permission denied"},
		{shell("cat"), ""},
		{shell("cd / && ./page"), ""},
		{shell("if true; then :; fi"), ""},
		{shell("KEY=secret $PAGER"), ""},
	} {
		r := runHooks(t, t.Context(), Hook{Command: c.command})
		r.finish(t)
		log := r.log.String()
		require.Equal(t, c.want != "", strings.Contains(log, "hook can't run"), log)
		require.Contains(t, log, c.want)
		require.NotContains(t, log, "secret")
	}
}
