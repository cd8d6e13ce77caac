package docs

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
	"gonode/pg"
)

func watchReady(ctx context.Context, n *node.Node, report func(ready []etf.Atom)) error {
	groups, err := pg.Open(n, "pg")
	if err != nil {
		return err
	}
	defer groups.Close()
	for members := range groups.Watch(ctx, etf.Atom("web")) {
		var ready []etf.Atom
		for _, pid := range members {
			ready = append(ready, pid.Node)
		}
		report(ready)
	}
	return ctx.Err()
}

// The test checks that watchReady, which the comment of pg.Scope.Watch quotes, reports a node only while the node's
// application is running.
func TestWatchReadyExampleReportsRunningApplications(t *testing.T) {
	needs.Docs(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		quoted := regexp.MustCompile(`(?s)//\tfunc watchReady.*?\n//\t}\n`).FindString(harness.ReadFile(t, "pg/scope.go"))
		require.NotEmpty(t, quoted)
		require.Contains(t, harness.ReadFile(t, "integration/docs/events_test.go"), strings.ReplaceAll(quoted, "//\t", ""))

		n, shop := c.GoNode("go"), c.Beam("shop")
		harness.Connect(t, n, shop)
		reports := make(chan any, 10)
		go watchReady(t.Context(), n, func(ready []etf.Atom) { reports <- ready }) // exits when the test finishes
		require.Empty(t, harness.Receive(t, reports))
		harness.Eval(t, shop, "ok", "{ok, _} = pg:start(pg), pg:join(web, gonode_test:recorder(web))")
		require.Equal(t, []etf.Atom{"shop@127.0.0.1"}, harness.Receive(t, reports))
		shop.Eval(t, "gonode_test:stop(web)")
		require.Empty(t, harness.Receive(t, reports))
		require.Equal(t, shop.Name(), harness.NodeNames(n))
	})
}

// The hooks and subscribers of a Go node see one event for a node that another Go node joins to the cluster.
func TestJoinRunsHookOnce(t *testing.T) {
	needs.Docs(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		log := filepath.Join(t.TempDir(), "hook.log")
		c.Gonode(`run --name hooks@127.0.0.1 --strategy epmd --hosts a@127.0.0.1 ` +
			`--hook 'echo "$GONODE_EVENT $GONODE_EVENT_NODE $GONODE_EVENT_HIDDEN" >> ` + log + `'`)
		a := c.Beam("a")
		a.Eval(t, "gonode_test:recorder(visible)")
		harness.EvalWithin(t, a, "true", "is_pid(whereis('gonode_member:hooks@127.0.0.1'))")
		harness.EvalWithin(t, a, "ok", `catch gen_server:call({cluster_events, 'hooks@127.0.0.1'},
			{subscribe, whereis(visible), [{node_type, visible}]})`)

		c.Beam("b")
		c.Gonode("run --name former@127.0.0.1 --strategy epmd --hosts a@127.0.0.1,b@127.0.0.1 --form")
		var text []byte
		harness.Eventually(t, "the hook runs for the visible connection", func() bool {
			text, _ = os.ReadFile(log) // it doesn't exist until the hook has run
			return strings.Contains(string(text), "nodeup b@127.0.0.1 false")
		})
		require.Equal(t, 1, strings.Count(string(text), "b@127.0.0.1"), "%s", text)
		harness.EvalWithin(t, a, "[{nodeup,'b@127.0.0.1',[{node_type,visible}]}]", "gonode_test:recorded(visible)")
	})
}

// The test checks that the Elixir and Erlang subscribers can start before the Go node does, and report a node that has died
// while the Go node restarted. It starts Elixir as the example's comment does.
func TestSubscriberExamplesSurviveGoNodeRestart(t *testing.T) {
	needs.Long(t)
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		command, _, _ := strings.Cut(harness.ReadFile(t, "examples/subscribe/subscriber.ex"), "\n")
		iex := harness.Newcomer{C: c}
		iex.Run(strings.NewReplacer("# ", "MIX_BUILD_ROOT='"+t.TempDir()+"' exec ", " -S ", " --cookie "+harness.Cookie+" -S ").Replace(command))
		iex.Says(`Supervisor.start_link([{Subscriber, :"subscribe@127.0.0.1"}], strategy: :one_for_one, max_restarts: 0)`, "{:ok, #PID")
		erl := c.Beam("erl", harness.Hidden, harness.CodePath(c.CompileErlangLibrary()))
		loadExample(t, erl, "subscribe/subscriber.erl")
		harness.Eval(t, erl, "true", "is_pid(subscriber:start('subscribe@127.0.0.1'))")
		bothPrint := func(line string) {
			iex.Shows(iex.Erl, line)
			harness.Eventually(t, "the Erlang process prints "+line, func() bool { return strings.Contains(erl.Log(), line) })
		}
		const start = "exec subscribe --name subscribe@127.0.0.1 --strategy epmd --hosts "

		first := c.Beam("first")
		subscribe := c.Example(start + first.Name())
		bothPrint("up " + first.Name())
		require.NoError(t, subscribe.Cmd.Process.Kill())
		harness.Eventually(t, "the Go node exits", subscribe.Ended)
		first.Kill()

		second := c.Beam("second")
		c.Example(start + second.Name())
		bothPrint("up " + second.Name())
		second.Kill()
		bothPrint("down " + second.Name())
		bothPrint("down " + first.Name())
	})
}

// The test checks that the subscribers wait while their node has no name, and that a node can run several of them.
func TestSubscriberExamplesWaitForName(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		c.GoNode("go")
		script := filepath.Join(t.TempDir(), "script.exs")
		require.NoError(t, os.WriteFile(script, []byte(`
			Code.require_file("internal/elixir/lib/gonode/events.ex")
			Code.require_file("examples/subscribe/subscriber.ex")
			{:ok, output} = StringIO.open("")
			Process.group_leader(self(), output)
			for _ <- 1..2 do
			  {:ok, _} = Subscriber.start_link(:"go@127.0.0.1")
			  Process.link(:subscriber.start(:"go@127.0.0.1"))
			end

			{:ok, _} = Node.start(:"shop@127.0.0.1")
			Node.set_cookie(String.to_atom(System.get_env("GONODE_COOKIE")))
			expected = {"", String.duplicate("up shop@127.0.0.1\n", 4)}
			Enum.find(Stream.interval(10), fn _ -> StringIO.contents(output) == expected end)`), 0o600))
		modules := c.CompileErlangLibrary(harness.Root + "/examples/subscribe/subscriber.erl")
		c.Shell("cd " + harness.Root + " && exec elixir -pa '" + modules + "' '" + script + "'").Exits(0)
	})
}
