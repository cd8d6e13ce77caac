package serve

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/util/pace"
	"gonode/node"
)

// TestOverloadedServiceRecovers runs testdata/overload.exs against a service with default settings.
func TestOverloadedServiceRecovers(t *testing.T) {
	needs.Long(t)
	needs.Elixir(t)
	c := harness.NewCluster(t, "27") // not parallel, because the load would slow down other tests
	n := c.GoNode("go")
	file := make([]byte, 32<<10)
	require.NoError(t, node.ServeMethods(n, "busy", node.Methods{
		"store(file)": func(file io.Reader) (int64, error) { return io.Copy(io.Discard, file) },
		"download":    func() io.Reader { return bytes.NewReader(file) },
		"work":        func(ctx context.Context) { pace.Sleep(ctx, 200*time.Millisecond) },
	}))
	script := c.Shell(fmt.Sprintf("exec elixir --name shop@127.0.0.1 --cookie %s -r %s testdata/overload.exs",
		harness.Cookie, generate(c, "busy@go@127.0.0.1", "Shop.Busy")))
	t.Log(script.Prints("^outcomes"))
	script.Prints("^nothing is left")
	script.Exits(0)
}

// TestGeneratedClientSupportsStreams runs the ExUnit tests in testdata/streams_test.exs.
func TestGeneratedClientSupportsStreams(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		n := c.GoNode("go", harness.Quietly)
		require.NoError(t, node.ServeMethods(n, "data", node.Methods{
			"read(file)": io.ReadAll,
			"collect(items)": func(items iter.Seq2[any, error]) (all []any, _ error) {
				for item, err := range items {
					if err != nil {
						return nil, err
					}
					all = append(all, item)
				}
				return all, nil
			},
			"sum(rows)":    sumRows,
			"ignore(rows)": func(iter.Seq2[int, error]) {},
			"follow":       oneThenWait,
		}))
		runExUnit(c, generate(c, "data@go@127.0.0.1", "Shop.Data"), "testdata/streams_test.exs")
	})
}

// The test suspends the first of two programs and later resumes it. Its connection stays open in the meantime.
func TestCallsAvoidFrozenServer(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		start := func(name string) *harness.Program {
			dir := t.TempDir()
			program := c.Example(fmt.Sprintf("printf %s > name; exec files --name %[1]s@127.0.0.1", name), func(cmd *exec.Cmd) { cmd.Dir = dir })
			c.Gonode("wait " + name + "@127.0.0.1 --timeout 1m").Exits(0)
			return program
		}
		first := start("first")
		start("second")
		script, enter := c.Script(strings.ReplaceAll(`
Code.compile_file("MODULE")
[first, second] = servers = [{:files, :"first@127.0.0.1"}, {:files, :"second@127.0.0.1"}]
configure = &Application.put_env(:shop, Shop.Files, servers: &1, timeout: 60_000)
name = fn -> Enum.join(Shop.Files.download("name")) end
briefly = fn -> try do Shop.Files.with_timeout(200, name) catch :exit, {reason, _} -> reason end end
configure.(second); "second" = name.()
configure.(first); "first" = name.()
configure.(servers); "first" = name.()
IO.puts("ready"); IO.gets("")

:timeout = briefly.()
for _ <- 1..10, do: "second" = name.()
configure.(first); :timeout = briefly.() # there is no other server
configure.([first, {:files, :"stopped@127.0.0.1"}])
{:noproc, {_, _, [_, [servers: [{^first, "first@127.0.0.1 has not responded since a timeout"}, _]]]}} =
  try do Shop.Files.with_timeout(200, name) catch :exit, reason -> reason end
configure.(servers)
IO.puts("avoided"); IO.gets("")

Stream.repeatedly(name) |> Enum.find(&(&1 == "first"))
{:messages, []} = Process.info(self(), :messages)
IO.puts("fine")`, "MODULE", generate(c, "files@first@127.0.0.1", "Shop.Files")))
		script.Prints("^ready")
		resume := harness.Suspend(t, first.Cmd.Process)
		enter()
		script.Prints("^avoided")
		resume()
		enter()
		script.Prints("^fine")
	})
}
