package docs

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/node"
)

// startIEx starts IEx as shop@127.0.0.1, and loads a file from the examples.
func startIEx(c *harness.Cluster, file string) *harness.Newcomer {
	c.T.Helper()
	n := &harness.Newcomer{C: c}
	n.Run("exec iex --name shop@127.0.0.1 --cookie " + harness.Cookie + " examples/" + file)
	return n
}

// The test checks that examples/client calls a GenServer and distinguishes the ways in which a call can fail.
func TestClientExampleCallsElixirGenServer(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		iex := startIEx(c, "client/stock.ex")
		iex.Enter("Process.flag(:trap_exit, true)")
		iex.Says("Stock.start_link([])", "{:ok, #PID<")
		client := c.Example("exec client Elixir.Stock nut screw ''")
		client.Exits(0)
		require.Regexp(t, `^nut: 17 \[metal small\]
screw: refused with not_found
: the process ended: .*function_clause.*
$`, client.Stdout.String())
	})
}

func TestCallAndEvalAcceptElixirSyntax(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		startIEx(c, "client/stock.ex").Says("node()", "shop@127.0.0.1")
		c.VerifyUsages([]harness.Usage{
			{"modules are arguments", `call shop@127.0.0.1 Code.ensure_loaded '[Shop.Jobs]'`, 0, "{error,nofile}\n"},
			{"dates are arguments", `call shop@127.0.0.1 Date.to_string '[~D[2026-01-02]]'`, 0, "<<\"2026-01-02\">>\n"},
			{"keyword lists are arguments", `call shop@127.0.0.1 Keyword.get '[[a: 1, b: 2], :b]'`, 0, "2\n"},
			{"eval takes Elixir", `eval shop@127.0.0.1 'Enum.map([1, 2], fn x -> x * 2 end)'`, 0, "[2,4]\n"},
			{"an exception of Elixir is reported", `eval shop@127.0.0.1 'raise "no stock"'`, 7, "(RuntimeError) no stock"},
		})
	})
}

// The test checks that an Elixir supervisor starts a Go function, and restarts it after a panic.
func TestWorkerExampleRunsUnderElixirSupervisor(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		iex := startIEx(c, "worker/worker.ex")
		c.Example("exec worker --name worker@127.0.0.1")
		requireConnects(iex, "worker@127.0.0.1")
		iex.Enter(`Supervisor.start_link([{Worker, [:"worker@127.0.0.1", self(), 2]}], strategy: :one_for_one)`)
		iex.Says("for _ <- 1..5, do: (receive do {:round, n} -> n end)", "[1, 2, 1, 2, 1]")
	})
}

func TestThumbnailsExampleServesElixirAndFailsOver(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		file := filepath.Join(t.TempDir(), "photo.png")
		require.NoError(t, os.WriteFile(file, picture(t), 0o600))
		service := c.Example("exec thumbnails --name thumbnails@127.0.0.1")
		c.Example("exec thumbnails --name other@127.0.0.1")
		iex := startIEx(c, "thumbnails/thumbnails.ex")
		requireConnects(iex, "thumbnails@127.0.0.1")
		requireConnects(iex, "other@127.0.0.1")
		iex.Enter(fmt.Sprintf("photo = File.read!(%q)", file))
		iex.Says("Thumbnails.shrink(photo, 20)", "{:ok,")
		iex.Says(`Thumbnails.shrink("x", 20)`, `{:error, "unexpected EOF"}`)
		service.Stop(syscall.SIGTERM)
		iex.Says(`{:ok, _} = Thumbnails.shrink(photo, 20, [:"thumbnails@127.0.0.1", :"other@127.0.0.1"]); :moved_on`, ":moved_on")
	})
}

// requireConnects waits until the Elixir node is connected to another node.
func requireConnects(n *harness.Newcomer, name string) {
	n.C.T.Helper()
	n.Says(
		fmt.Sprintf(
			`connect = fn f -> Node.connect(:%q) || (Process.sleep(10); f.(f)) end; {connect.(connect), %[1]q}`, name,
		), fmt.Sprintf("{true, %q}", name),
	)
}

// TestFirstExampleInCallingGoDocWorks follows the first example of docs/calling-go.md.
func TestFirstExampleInCallingGoDocWorks(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		page, _, _ := strings.Cut(harness.ReadFile(t, "docs/calling-go.md"), "\n## Exported functions\n")
		var session strings.Builder
		for _, block := range manual.Blocks(page, "console|elixir") {
			if !strings.HasPrefix(block, "config ") { // other tests cover the config blocks
				session.WriteString(block)
			}
		}
		follow(harness.WithoutCookie(c), session.String())
	})
}

// TestExUnitSetup checks that the Elixir code in docs/testing.md is quoted from an example, which has its own test.
func TestExUnitSetup(t *testing.T) {
	blocks := manual.Blocks(harness.ReadFile(t, "docs/testing.md"), "elixir")
	require.Len(t, blocks, 1)
	for line := range strings.Lines(blocks[0]) {
		require.Contains(t, harness.ReadFile(t, "examples/stock/test_helper.exs"), strings.TrimSpace(line))
	}
}

// startWatchers starts the configured watchers the way Phoenix.Endpoint.Watcher does, except that they inherit the test's
// standard error.
const startWatchers = `
for {program, args} <- Config.Reader.read!(%q)[:shop][ShopWeb.Endpoint][:watchers] do
  {args, opts} = Enum.split_while(args, &is_binary/1)
  Task.start_link(System, :cmd, [to_string(program), args, [into: IO.stream(:stdio, :line)] ++ opts])
end
IO.gets("")`

// TestGoProgramRunAsPhoenixWatcherExitsWithPhoenix checks that a Go program started with the watcher configuration in
// docs/calling-go.md exits when Phoenix does.
func TestGoProgramRunAsPhoenixWatcherExitsWithPhoenix(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		file := filepath.Join(t.TempDir(), "dev.exs")
		for _, block := range manual.Blocks(harness.ReadFile(t, "docs/calling-go.md"), "elixir") {
			if strings.Contains(block, "watchers:") {
				block = strings.Replace(block, "../stock", "../../examples/stock", 1)
				require.NoError(t, os.WriteFile(file, []byte("import Config\n"+block), 0o600))
			}
		}
		for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
			p, _ := c.Script(fmt.Sprintf(startWatchers, file))
			harness.Eventually(t, "the service has started", func() bool {
				return strings.Contains(p.Stderr.String(), "node started") || p.Ended()
			})
			require.NoError(t, p.Cmd.Process.Signal(signal))
			harness.Eventually(t, "all programs that have its standard error have ended", p.Ended)
		}
	})
}

// The test catches the exits of failed calls with the patterns in docs/calling-go.md.
func TestDocumentedPatternsMatchExitReasons(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		n := c.GoNode("go")
		fail := func(context.Context, any) (any, error) { panic("untested") }
		require.NoError(t, node.Serve(n, "crash", fail))
		wait := func(ctx context.Context, _ any) (any, error) { <-ctx.Done(); return nil, ctx.Err() }
		require.NoError(t, node.Serve(n, "slow", wait))
		patterns := regexp.MustCompile("The caller exits with `(.+?)`").FindAllStringSubmatch(harness.ReadFile(t, "docs/calling-go.md"), -1)
		require.Len(t, patterns, 4)
		iex := startIEx(c, "client/stock.ex")
		for i, called := range []string{
			`{:crash, :"go@127.0.0.1"}`, `{:slow, :"go@127.0.0.1"}`, `{:nobody, :"go@127.0.0.1"}`, `{:x, :"gone@127.0.0.1"}`,
		} {
			const call = "try do GenServer.call(%s, 1) catch :exit, %s -> {:caught, %d} end"
			iex.Says(fmt.Sprintf(call, called, patterns[i][1], i), fmt.Sprintf("{:caught, %d}", i))
		}
	})
}

func TestDocumentedCallsToExportedFunctionsWork(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		n := c.GoNode("go")
		require.NoError(t, n.Export("geo", "distance", func(a, b [2]float64) float64 { return math.Hypot(a[0]-b[0], a[1]-b[1]) }))
		_, page, _ := strings.Cut(harness.ReadFile(t, "docs/calling-go.md"), "\n## Exported functions\n")
		follow(startIEx(c, "client/stock.ex"), strings.Join(manual.Blocks(page, "elixir"), ""))
	})
}
