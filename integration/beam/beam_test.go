package beam

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/needs"
	"gonode/internal/testkit/freeport"
	"gonode/internal/testkit/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m) }

// eachRelease runs a scenario with two nodes, a@127.0.0.1 and b@127.0.0.1, for each release in GONODE_TEST.
func eachRelease(t *testing.T, scenario func(t *testing.T, a, b *Node)) {
	t.Helper()
	for _, release := range needs.Erlang(t) {
		t.Run("otp"+release, func(t *testing.T) {
			t.Parallel()
			a := Options{Release: release, Name: "a@127.0.0.1", Cookie: "secret", EPMDPort: StartEPMD(t, release).Port}
			b := a
			b.Name = "b@127.0.0.1"
			nodes := StartAll(t, a, b)
			scenario(t, nodes[0], nodes[1])
		})
	}
}

// oneRelease marks the test as parallel, and returns the newest release in GONODE_TEST.
func oneRelease(t *testing.T) string {
	t.Helper()
	releases := needs.Erlang(t)
	t.Parallel()
	return releases[len(releases)-1]
}

func TestNodeStartsConnectsAndStops(t *testing.T) {
	eachRelease(t, func(t *testing.T, a, b *Node) {
		require.Equal(t, `"`+a.Options.Release+`"`, a.Eval(t, "erlang:system_info(otp_release)"))
		require.Equal(t, "secret", a.Eval(t, "erlang:get_cookie()"))
		require.Equal(t, fmt.Sprintf(`"%d"`, a.Pid()), a.Eval(t, "os:getpid()"))
		require.Positive(t, a.DistPort(t))
		for _, end := range []func() error{
			func() error { b.Kill(); return nil },
			func() error { b.Halt(); return nil },
			func() error { return b.Leave(t.Context()) },
		} {
			require.Equal(t, "pong", a.Eval(t, "net_adm:ping('b@127.0.0.1')"))
			require.NoError(t, end())
			<-b.Done()
			require.Equal(t, "true", a.Eval(t, "gonode_test:wait(fun() -> nodes() =:= [] end)"))
			_, err := b.Query(t.Context(), "1")
			require.ErrorContains(t, err, "the node has ended")
			b = Start(t, b.Options)
		}
	})
}

func TestQueryReturnsValuesAndErrors(t *testing.T) {
	eachRelease(t, func(t *testing.T, a, _ *Node) {
		for expr, want := range map[string]string{
			"1 + 1":                           "2",
			`X = [a], {X, <<"grüße"/utf8>>}.`: `{[a],<<"grüße"/utf8>>}`,
			"lists:seq(1001, 1100)":           numbers(1001, 1100),
			"(fun(A) -> A * 2 end)(4)":        "8",
			"catch error(x), caught":          "caught",
			"spawn_link(fun() -> ok end), ok": "ok",
		} {
			require.Equal(t, want, a.Eval(t, expr), expr)
		}
		for expr, want := range map[string]string{
			"1 +":                   "syntax error",
			"\"":                    "syntax error",
			"Unbound":               "unbound",
			"error(oops)":           "error: oops",
			"exit(self(), because)": "the evaluating process was ended: because",
		} {
			_, err := a.Query(t.Context(), expr)
			require.ErrorContains(t, err, want, expr)
		}
		require.Equal(t, etf.Tuple{gen.Atom("a"), int64(1), []byte("b")}, a.EvalTerm(t, `{a, 1, <<"b">>}`))
	})
}

// numbers formats the integers from first to last as an Erlang list.
func numbers(first, last int) string {
	var list []string
	for i := first; i <= last; i++ {
		list = append(list, fmt.Sprint(i))
	}
	return "[" + strings.Join(list, ",") + "]"
}

// The recorder and echo helpers are defined in gonode_test.erl.
func TestRecorderAndEchoHelpers(t *testing.T) {
	eachRelease(t, func(t *testing.T, a, b *Node) {
		a.Eval(t, "gonode_test:recorder(r)")
		require.Equal(t, "hello", b.Eval(t, "{r, 'a@127.0.0.1'} ! hello"))
		for _, step := range []struct{ expr, want string }{
			{"gonode_test:await(r, 1, 30000)", "[hello]"},
			{"gonode_test:clear(r)", "ok"},
			{"gonode_test:await(r, 1, 10)", "{timeout,[]}"},
			{"gonode_test:record(r, fun() -> self() ! {self(), whereis(r)}, ok end)", "ok"},
			{"[{Pid, Pid}] = gonode_test:await(r, 1, 30000), ran_in_the_recorder", "ran_in_the_recorder"},
			{"gonode_test:stop(r), whereis(r)", "undefined"},
			{"gonode_test:echo(e), gen_server:call(e, hello)", "hello"},
			{"gen_server:cast(e, a), e ! b, gen_server:call(e, seen)", "[{cast,a},{info,b}]"},
		} {
			require.Equal(t, step.want, a.Eval(t, step.expr), step.expr)
		}
		require.Contains(t, a.Eval(t, "gonode_test:subscriber(s, nobody)"), "noproc")
	})
}

func TestStartsHiddenShortNameAndUndistributedNodes(t *testing.T) {
	release := oneRelease(t)
	hidden := Options{
		Release:  release,
		Name:     "hidden@localhost",
		Cookie:   "secret",
		EPMDPort: StartEPMD(t, release).Port,
		Hidden:   true,
	}
	visible := hidden
	visible.Name, visible.Hidden = "visible@localhost", false
	nodes := StartAll(t, hidden, visible, Options{Release: release})
	require.Equal(t, "pong", nodes[0].Eval(t, "net_adm:ping('visible@localhost')"))
	require.Equal(t, "{[],[hidden@localhost]}", nodes[1].Eval(t, "{nodes(), nodes(hidden)}"))
	require.Equal(t, "nonode@nohost", nodes[2].Eval(t, "node()"))
}

func TestSuspendedNodeRespondsOnlyAfterResuming(t *testing.T) {
	n := Start(t, Options{Release: oneRelease(t)})
	require.NoError(t, n.Stop())
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err := n.Query(ctx, "1")
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NoError(t, n.Cont())
	require.Equal(t, "2", n.Eval(t, "2"))
	require.NoError(t, n.Stop())
	n.Kill()
}

func TestLogCapturesStdoutAndStderr(t *testing.T) {
	n := Start(t, Options{Release: oneRelease(t)})
	n.Eval(t, `io:format("to standard output~n"), io:format(standard_error, "to standard error~n", [])`)
	require.NoError(t, n.Leave(t.Context()))
	require.Contains(t, n.Log(), "to standard output\n")
	require.Contains(t, n.Log(), "to standard error\n")
}

func TestEPMDRestartsOnSamePort(t *testing.T) {
	release := oneRelease(t)
	e := StartEPMD(t, release)
	o := Options{Release: release, Name: "a@127.0.0.1", EPMDPort: e.Port}
	a := Start(t, o)
	const ask = `erl_epmd:port_please("b", {127, 0, 0, 1})`
	e.Kill()
	require.Equal(t, "noport", a.Eval(t, ask))
	require.NoError(t, e.Restart(t.Context()))
	o.Name = "b@127.0.0.1"
	Start(t, o)
	require.Equal(t, "port", a.Eval(t, "element(1, "+ask+")"))
}

// Closing the control connection and epmd's input simulates the death of the test process.
func TestNodeAndEPMDExitWhenTestProcessDies(t *testing.T) {
	release := oneRelease(t)
	n, e := Start(t, Options{Release: release}), StartEPMD(t, release)
	requireExit := func(what string, done <-chan struct{}) {
		t.Helper()
		select {
		case <-done:
		case <-time.After(time.Minute):
			t.Fatalf("%s is still running", what)
		}
	}
	n.control.nc.Close()
	requireExit("the node", n.Done())
	e.stdin.Close()
	requireExit("epmd", e.process.done)
}

func TestLaunchErrorIncludesNodeOutput(t *testing.T) {
	release := oneRelease(t)
	l, err := Open()
	require.NoError(t, err)
	port := freeport.Get()
	_, err = l.Launch(t.Context(), Options{Release: release, Name: "a@127.0.0.1", EPMDPort: port})
	require.ErrorContains(t, err, "it ended at once; it printed:")
}

// This must work because, for an Erlang release found in PATH, Lab uses the erlc in the release's root directory.
func TestErlcInRootDirectoryOfEachReleaseWorks(t *testing.T) {
	for _, release := range needs.Erlang(t) {
		root := Start(t, Options{Release: release}).EvalTerm(t, "unicode:characters_to_binary(code:root_dir())")
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "m.erl"), []byte("-module(m).\n"), 0o644))
		erlc := exec.Command(filepath.Join(string(root.([]byte)), "bin", "erlc"), "m.erl")
		erlc.Dir = dir
		out, err := erlc.CombinedOutput()
		require.NoError(t, err, "OTP %s: %s", release, out)
		require.FileExists(t, filepath.Join(dir, "m.beam"))
	}
}

func TestMissingReleaseErrorExplainsInstallation(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("GONODE_OTP", dir)
	l, err := Open()
	require.NoError(t, err)
	_, err = l.Launch(t.Context(), Options{Release: "1"})
	require.ErrorContains(t, err, "run `integration/otp.sh 1`")
	require.ErrorContains(t, err, dir)

	t.Setenv("GONODE_OTP", "relative")
	_, err = Open()
	require.ErrorContains(t, err, "want an absolute path")
}
