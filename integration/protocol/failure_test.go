package protocol

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/etf"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/node"
)

// exitExpressions returns Erlang expressions that make the process Victim exit.
func exitExpressions() []string {
	return []string{
		"Victim ! {exit, normal}",
		"Victim ! {exit, shutdown}",
		"Victim ! {exit, {shutdown, [x]}}",
		"Victim ! {exit, {my, <<\"term\">>, #{a => [1, 2.5]}}}",
		"Victim ! {exit, \"text\"}",
		"Victim ! {exit, kill}",
		"Victim ! {exit, killed}",
		"Victim ! {exit, noproc}",
		"Victim ! {exit, noconnection}",
		"exit(Victim, kill)",
		"exit(Victim, shutdown)",
		"exit(Victim, {my, [b]})",
		"exit(Victim, normal), exit(Victim, 'normal is ignored')",
	}
}

// Erlang processes that link to, monitor or call a Go process must see its exit exactly as they would see that of an
// Erlang process.
func TestGoProcessExitLooksLikeErlangProcessExit(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go", harness.Quietly)
		exportVictims(t, g)
		same := compareNodes(t, b, "b", "go")
		for _, exitExpr := range exitExpressions() {
			same(exitExpr, "gonode_relations:process_ends(Node, fun(Victim) -> "+exitExpr+" end)")
		}
		same("the process has ended already", "gonode_relations:process_is_gone(Node)")
		harness.RequireQuiet(t, b)
	})
}

// When a node is disconnected, killed or restarted, Erlang processes must not be able to tell whether it is a Go node or
// an Erlang node. They must notice a killed node at once, not after the one-minute tick timeout.
func TestGoNodeFailureLooksLikeErlangNodeFailure(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, other := c.Beam("b"), c.Beam("other")
		_, killGo := startGoProcess(c, "go")
		same := compareNodes(t, b, "other", "go")
		const watch = "put(victim, gonode_relations:victim_on(Node)), put(watchers, gonode_relations:watch_node(get(victim))), ok"

		same("it is connected", watch)
		same("it is being disconnected", "erlang:disconnect_node(Node)")
		same("it was disconnected", "gonode_relations:learned(get(watchers))")

		same("it is connected again", watch)
		killGo()
		other.Kill()
		same("it was killed", "gonode_relations:learned(get(watchers))")
		same("it is down", "gonode_relations:node_is_down(get(victim))")

		other = c.Beam("other")
		startGoProcess(c, "go")
		same("it has been started again", "gonode_relations:node_is_back(get(victim))")
		harness.RequireQuiet(t, other)
	})
}

// compareNodes returns a function that evaluates an expression on b twice, with Node bound first to the Erlang node and
// then to the Go node, and requires equal results. All expressions for one node run in the same process.
func compareNodes(t *testing.T, b *beam.Node, erlangNode, goNode string) (same func(situation, expr string)) {
	t.Helper()
	value := func(name, expr string) string {
		full := name + "@127.0.0.1"
		got := b.Eval(t, fmt.Sprintf("gonode_test:run('%s', fun() -> Node = '%s', %s end)", name, full, expr))
		return strings.ReplaceAll(got, full, "Node")
	}
	harness.Eval(t, b, "true", "is_pid(gonode_test:evaluator('%s'))", erlangNode)
	harness.Eval(t, b, "true", "is_pid(gonode_test:evaluator('%s'))", goNode)
	return func(situation, expr string) {
		t.Helper()
		want := value(erlangNode, expr)
		require.Equal(t, want, value(goNode, expr), "Erlang processes see a difference for a Go node (%s)", situation)
	}
}

// victims names the Erlang module that starts the processes that these tests terminate.
const victims = "gonode_relations"

// exportVictims exports the functions victim and hang on g. They behave like their Erlang counterparts.
func exportVictims(t *testing.T, g *node.Node) {
	t.Helper()
	require.NoError(t, g.Export(victims, "victim", func(name gen.Atom) (gen.PID, error) {
		return g.Runtime().SpawnRegister(name, newVictim, gen.ProcessOptions{})
	}))
	require.NoError(t, g.Export(victims, "hang", func(ctx context.Context, starter gen.PID) error {
		err := g.Send(ctx, starter, gen.Atom("ready"))
		<-ctx.Done()
		return err
	}))
}

func newVictim() gen.ProcessBehavior {
	message := func(a *harness.Actor, message any) error {
		m, ok := message.(etf.Tuple)
		switch {
		case !ok:
			return nil // ignore exit signals with reason normal, which actors receive as messages
		case m[0] == gen.Atom("exit"):
			return &node.ExitReason{Term: m[1]}
		}
		return a.Send(m[1], gen.Atom("ready"))
	}
	return &harness.Actor{OnMessage: message, OnCall: func(a *harness.Actor, _ gen.PID, _ gen.Ref, request any) (any, error) {
		return nil, message(a, request) // nil means that there is no reply
	}}
}

const goProcessVariable = "GONODE_TEST_GO_PROCESS"

// TestHelperProcess is the program that startGoProcess runs, and does nothing as a normal test. It starts a Go node that
// exports the victims module, has a process in the group victims, and subscribes to Phoenix.PubSub.
func TestHelperProcess(t *testing.T) {
	settings := os.Getenv(goProcessVariable)
	if settings == "" {
		return
	}
	cfg := node.Config{Cookie: harness.Cookie, EPMD: epmd.External}
	_, err := fmt.Sscan(settings, &cfg.Name, &cfg.EPMDPort, &cfg.Visible)
	require.NoError(t, err)
	g, err := node.Start(t.Context(), cfg)
	require.NoError(t, err)
	exportVictims(t, g)
	join(t, g, openPG(t, g), gen.Atom("victims"))
	require.NoError(t, openPhoenix(t, g).Subscribe(t.Context(), "room:42").Err())
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin) // blocks until the parent test finishes
	harness.Shutdown(t, g)
}

// startGoProcess runs TestHelperProcess in a separate operating system process. kill stops it with SIGKILL.
func startGoProcess(c *harness.Cluster, name string) (process *os.Process, kill func()) {
	c.T.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^TestHelperProcess$")
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%s@127.0.0.1 %d %t", goProcessVariable, name, c.EPMD.Port, c.Visible))
	cmd.Stderr = c.T.Output()
	_, err := cmd.StdinPipe()
	require.NoError(c.T, err)
	out, err := cmd.StdoutPipe()
	require.NoError(c.T, err)
	require.NoError(c.T, cmd.Start())
	kill = func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }
	c.T.Cleanup(kill)
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(c.T, err)
	require.Equal(c.T, "ready\n", line)
	return cmd.Process, kill
}

// Go code must receive the exit reason of an Erlang process, whether it links to, monitors or calls that process.
func TestGoReceivesExitReasonOfErlangProcess(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go", harness.Quietly)
		var w *goWatchers
		for _, exitExpr := range exitExpressions() {
			w = newGoWatchers(t, g, b)
			w.watchProcess()
			w.waitUntilReady()
			reason := b.EvalTerm(t, fmt.Sprintf(
				"Victim = whereis(%s), Ref = monitor(process, Victim), %s, gonode_test:down(Ref)", w.name.Name, exitExpr))
			w.requireReason(etf.Format(reason), exitExpr)
		}
		w.watchProcess()
		w.requireReason("noproc", "the process has ended already")
		harness.RequireQuiet(t, b)
	})
}

// Go code that is waiting for an Erlang node must be notified as soon as that node is disconnected or killed, not after
// the one-minute tick timeout.
func TestGoNoticesErlangNodeFailureAtOnce(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go", harness.Quietly)
		var w *goWatchers
		for _, failure := range []string{"the node was disconnected", "the node was killed"} {
			w = newGoWatchers(t, g, b)
			w.watchProcess()
			w.watchNode()
			w.waitUntilReady()
			if failure == "the node was killed" {
				b.Kill()
			} else {
				harness.Eval(t, b, "true", "erlang:disconnect_node('go@127.0.0.1')")
			}
			w.requireReason("noconnection", failure)
		}

		w.watchProcess()
		w.watchNode()
		w.requireReason("noconnection", "the node is down")

		b = c.Beam("b")
		w.watchProcess()
		w.requireReason("noproc", "the node has been started again, without the process")
		harness.RequireQuiet(t, b)
	})
}
