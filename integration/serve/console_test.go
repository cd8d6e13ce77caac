package serve

import (
	"bytes"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
)

// transcript is a buffer that is safe for concurrent use.
type transcript struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (w *transcript) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(b)
}

func (w *transcript) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.String()
}

// When Go calls an Erlang function, whatever that function prints or logs appears in the Go node's log, at the same
// level.
func TestRemoteFunctionOutputReachesGoLog(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		var log transcript
		b, g := c.Beam("b"), c.GoNode("go", func(cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		rpc := func(module, function string, args ...any) {
			t.Helper()
			require.NoError(t, g.RPC(harness.Context(t), b.Name(), module, function, nil, args...))
		}
		rpc("io", "format", "~ts and ~p~n", etf.List{"größer", 7})
		rpc("logger", "error", []rune("payment 7 failed"))
		rpc("logger", "warning", []rune("~p left"), etf.List{gen.Atom("disk")})
		rpc("logger", "notice", map[gen.Atom]any{"moved": 3})
		rpc("erlang", "spawn", gen.Atom("erlang"), gen.Atom("error"), etf.List{gen.Atom("boom")})
		for _, line := range []string{
			`level=INFO msg="größer and 7"`, `level=ERROR msg="payment 7 failed"`, `level=WARN msg="disk left"`,
			`level=INFO msg="moved: 3"`,
			`level=ERROR msg="Error in process`,
		} {
			harness.Eventually(t, "the log has "+line, func() bool { return strings.Contains(log.String(), line) })
		}
		require.Contains(t, log.String(), "boom")
		harness.RequireQuiet(t, b)
	})
}

// The Go node has the sender's node format each event. If the callback's own event came back too, that would never end.
func TestEventOfReportCallbackStaysOnItsNode(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		var log transcript
		b, g := c.Beam("b"), c.GoNode("go", func(cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		var callback etf.Raw
		term, err := b.QueryTerm(harness.Context(t), `fun Format(#{depth := Depth}) ->
			Depth =:= 0 andalso logger:error(#{depth => 1}, #{report_cb => Format}),
			{"report at depth ~b", [Depth]}
		end`)
		require.NoError(t, err)
		require.NoError(t, etf.Unmarshal(term, &callback))

		report, meta := map[gen.Atom]any{"depth": 0}, map[gen.Atom]any{"report_cb": callback}
		require.NoError(t, g.RPC(harness.Context(t), b.Name(), "logger", "error", nil, report, meta))
		harness.Eventually(t, "the callback's event is logged", func() bool {
			return strings.Contains(b.Log()+log.String(), "report at depth 1")
		})
		require.NotContains(t, log.String(), "report at depth 1")
		harness.Eventually(t, "the first event is logged", func() bool { return strings.Contains(log.String(), "report at depth 0") })
	})
}

// The test also checks that remote processes can still print after the command has exited.
func TestCallCommandPrintsRemoteOutput(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, b := c.Beam("a"), c.Beam("b")
		harness.Eval(t, a, "pong", "net_adm:ping('%s')", b.Name())
		for _, test := range []struct{ line, stdout, stderr string }{
			{`call a@127.0.0.1 io format '["3 users moved~n"]'`, "ok\n", "3 users moved\n"},
			{`call a@127.0.0.1 logger error '["payment 7 failed"]'`, "ok\n", "[error] payment 7 failed\n"},
			{`eval a@127.0.0.1 'logger:warning("low"), 2'`, "2\n", "[warning] low\n"},
			{`eval a@127.0.0.1 'erpc:call(hd(nodes()), io, format, ["on b~n"])'`, "ok\n", "on b\n"},
			{`eval a@127.0.0.1 'spawn_monitor(logger, error, [#{job => 1}]), receive _ -> ok end'`, "ok\n", "[error] job: 1\n"},
		} {
			p := c.Gonode(test.line)
			p.Exits(0)
			require.Equal(t, test.stdout, p.Stdout.String(), test.line)
			require.Equal(t, test.stderr, p.StderrWithoutProgress("a@127.0.0.1"), test.line)
		}
		p := c.Gonode(`eval a@127.0.0.1 'register(later, spawn(fun() -> receive print -> io:format("later~n") end, receive stop -> ok end end)), ok'`)
		p.Exits(0)
		harness.EvalWithin(t, a, "true", "process_info(whereis(later), group_leader) =:= {group_leader, whereis(user)}")
		harness.Eval(t, a, "print", "later ! print")
		harness.Eventually(t, "the output is on the console of the node", func() bool { return strings.Contains(a.Log(), "later") })

		// A function that outlasts its command goes on printing, on the console.
		p = c.Gonode(`eval a@127.0.0.1 --timeout 10m 'register(job, self()), ` +
			`Print = fun P() -> io:format("step~n"), timer:sleep(10), receive stop -> io:format("finished~n") after 0 -> P() end end, Print()'`)
		harness.Eventually(t, "the job prints", func() bool { return strings.Contains(p.Stderr.String(), "step") })
		require.NoError(t, p.Cmd.Process.Kill())
		p.Exits(-1)
		harness.Eval(t, a, "stop", "job ! stop")
		harness.Eventually(t, "the job has finished", func() bool { return strings.Contains(a.Log(), "finished") })

		// A function that keeps prompting ends with its command, because nobody is left to respond.
		p = c.Gonode(`eval a@127.0.0.1 --timeout 10m 'register(prompt, self()), (fun P() -> io:get_line(""), timer:sleep(10), P() end)()'`)
		harness.EvalWithin(t, a, "true", "is_pid(whereis(prompt))")
		require.NoError(t, p.Cmd.Process.Kill())
		p.Exits(-1)
		harness.EvalWithin(t, a, "undefined", "whereis(prompt)")

		// Ctrl-C ends a function at its next line of output.
		p = c.Gonode(`eval a@127.0.0.1 --timeout 10m 'register(loop, self()), (fun P() -> io:format("tick~n"), timer:sleep(10), P() end)()'`)
		harness.Eventually(t, "the loop prints", func() bool { return strings.Contains(p.Stderr.String(), "tick") })
		require.NoError(t, p.Cmd.Process.Signal(os.Interrupt))
		p.Exits(1)
		harness.EvalWithin(t, a, "undefined", "whereis(loop)")

		// A process that is printing when the command returns is not disturbed.
		c.Gonode(`eval a@127.0.0.1 'spawn(fun() -> [io:format("") || _ <- lists:seq(1, 2000)], io:format(user, "printed all~n", []) end)'`).Exits(0)
		harness.Eventually(t, "the process has finished", func() bool { return strings.Contains(a.Log(), "printed all") })
		harness.EvalWithin(t, a, "[]", "[F || {F, _} <- maps:get(filters, logger:get_primary_config()), lists:member($@, atom_to_list(F))]")
		harness.RequireQuiet(t, a)
	})
}

// The node has so many processes that more are spawned while the command's processes are being moved to the console.
func TestProcessesSpawnedAsCommandEndsGetConsole(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		harness.Eval(t, a, "ok", "lists:foreach(fun(_) -> spawn(timer, sleep, [infinity]) end, lists:seq(1, 20000))")
		c.Gonode(`eval a@127.0.0.1 'Leader = group_leader(), register(leader, Leader), ` +
			`Spawn = fun S() -> spawn(timer, sleep, [infinity]), timer:sleep(1), group_leader() =:= Leader andalso S() end, ` +
			`spawn(Spawn), ok'`).Exits(0)
		harness.EvalWithin(t, a, "undefined", "whereis(leader)")
		harness.Eval(t, a, "[]", `[Pid || Pid <- processes(), {_, Leader} <- [process_info(Pid, group_leader)],
			node(Leader) =:= node(), not is_process_alive(Leader)]`)
	})
}

// To print, a process looks up its group leader and then sends it a request. Here, the command ends in between.
func TestProcessCanFinishPrintingAsCommandEnds(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		c.Gonode(`eval a@127.0.0.1 'Leader = group_leader(), ` +
			`spawn(fun() -> gonode_test:wait(fun() -> group_leader() =/= Leader end), io:format(Leader, "last words~n", []) end)'`).Exits(0)
		harness.Eventually(t, "the output is on the console", func() bool { return strings.Contains(a.Log(), "last words") })
		harness.RequireQuiet(t, a)
	})
}

// A command that is shutting down drops log messages, so they must go to the node before it disconnects. To keep the command
// connected, the job blocks the formatting of the exception, for which Erlang calls gen_statem:call(Job, Stack).
func TestJobLogsOnNodeBeforeCommandDisconnects(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		p := c.Gonode(`eval a@127.0.0.1 --timeout 10m 'Job = spawn(fun() -> ` +
			`gonode_test:wait(fun() -> group_leader() =:= whereis(user) end), logger:notice("imported a row"), ` +
			`receive {_, From, _} -> gen_statem:reply(From, #{}) end end), ` +
			`erlang:raise(error, Job, [{gen_statem, call, 2, [{error_info, #{function => call}}]}])'`)
		p.Exits(7)
		require.NotContains(t, p.Stderr.String(), "imported a row")
		harness.Eventually(t, "the node has logged the message", func() bool { return strings.Contains(a.Log(), "imported a row") })
	})
}

// A cast of erlang:halt/0 stops the node as soon as the caller waits for anything. Here, the wait itself stops it.
func TestCastSucceedsIfNodeHaltsWhileLogIsFlushed(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("a"), "true", `unregister(logger_proxy),
			register(logger_proxy, spawn(fun() -> receive {system, _, _} -> halt() end end))`)
		p := c.Gonode("call --cast a@127.0.0.1 erlang node")
		p.Exits(0)
		require.Empty(t, p.StderrWithoutProgress("a@127.0.0.1"))
	})
}

func TestCommandsWorkWhileLoggerIsStuck(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("a"), "ok", "sys:suspend(logger)")
		p := c.Gonode("call a@127.0.0.1 sys resume '[logger]'")
		p.Exits(0)
		require.Equal(t, "ok\n", p.Stdout.String())
	})
}
