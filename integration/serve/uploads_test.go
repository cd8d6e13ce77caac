package serve

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
	"gonode/node"
)

func checksum(file io.Reader) ([]byte, error) {
	sum := sha256.New()
	_, err := io.Copy(sum, file)
	return sum.Sum(nil), err
}

type uploadedRow struct{ ID int }

func sumRows(rows iter.Seq2[uploadedRow, error]) (sum int, _ error) {
	for row, err := range rows {
		if err != nil {
			return 0, err
		}
		sum += row.ID
	}
	return sum, nil
}

func totalCents(rows iter.Seq2[struct{ Cents int }, error]) (cents int, _ error) {
	for row, err := range rows {
		if err != nil {
			return 0, err
		}
		cents += row.Cents
	}
	return cents, nil
}

// TestGeneratedClientUploads runs the ExUnit tests in testdata/uploads_test.exs.
func TestGeneratedClientUploads(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		n := c.GoNode("files", func(cfg *node.Config) { cfg.MaxFrame = 1 << 20 })
		dir := t.TempDir()
		ended := make(chan error, 100)
		var read atomic.Int64
		methods := node.Methods{
			"checksum(file)": checksum,
			"sum(rows)":      sumRows,
			"head(count, rows)": func(count int, rows iter.Seq2[int, error]) (head []int) {
				for row := range rows {
					if head = append(head, row); len(head) == count {
						break
					}
				}
				return head
			},
			"watch(file)": func(file io.Reader) error {
				_, err := file.Read(make([]byte, 1))
				read.Add(1)
				if err == nil {
					_, err = io.Copy(io.Discard, file) // io.Copy returns nil at io.EOF
				}
				ended <- err
				return err
			},
			"reads":          read.Load,
			"ignore(file)":   func(ctx context.Context, _ io.Reader) { <-ctx.Done() },
			"refuse(file)":   func(io.Reader) error { return errors.New("not today") },
			"crash(file)":    func(io.Reader) { panic("on fire") },
			"download(name)": func(name string) (io.Reader, error) { return os.OpenInRoot(dir, name) },
			"total(rows)":    totalCents,
		}
		require.NoError(t, node.ServeMethods(n, "files", methods))
		full := c.GoNode("full", func(cfg *node.Config) { cfg.MaxStreams = 1 })
		require.NoError(t, node.ServeMethods(full, "files", methods))
		page := harness.ReadFile(t, "integration/serve/testdata/controller.exs") +
			harness.ReadFile(t, "examples/files/file_controller.ex") +
			strings.Join(manual.Blocks(harness.ReadFile(t, "docs/streams.md"), "elixir"), "\n")
		require.NoError(t, os.WriteFile(filepath.Join(dir, "examples.exs"), []byte(page), 0o600))
		runExUnit(c, writeClient(t, c, "files@files@127.0.0.1", "Shop.Files"), "testdata/uploads_test.exs "+dir)
		// The last three ExUnit tests abort an upload to watch(file), which must then get an error rather than io.EOF.
		for range 3 {
			require.ErrorIs(t, <-ended, context.Canceled)
		}
		harness.Eventually(t, "nothing is left", func() bool { return n.Stats().Services["files"].Running == 0 })
	})
}

// The Erlang examples in docs/stream-protocol.md use the stream protocol directly, without a generated module.
func TestErlangStreamExamplesInManualWork(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		require.NoError(t, node.ServeMethods(c.GoNode("files"), "files", node.Methods{
			"download(name)": func(name string) io.Reader { return strings.NewReader(name) },
			"total(rows)":    totalCents,
		}))
		b := c.Beam("b")
		blocks := manual.Blocks(harness.ReadFile(t, "docs/stream-protocol.md"), "erlang")
		require.Len(t, blocks, 2)
		for i, want := range []string{`[<<"README.md">>]`, "{ok,1000000}"} {
			require.Equal(t, want, b.Eval(t, strings.TrimSuffix(strings.TrimSpace(blocks[i]), ".")))
		}
	})
}

// The test pipes a download through Elixir into an upload, while the Go program is limited to 128 MiB.
func TestLargeTransfersStayWithinMemoryLimit(t *testing.T) {
	needs.Memory(t)
	needs.Elixir(t)
	size := int64(200 << 20)
	if needs.Asked("all") {
		size = 1 << 30
	}
	c, dir := harness.NewElixirCluster(t), t.TempDir()
	file, err := os.Create(filepath.Join(dir, "big.iso"))
	require.NoError(t, err)
	defer file.Close()
	_, err = file.WriteAt([]byte("end"), size-3)
	require.NoError(t, err)
	sum, err := checksum(file)
	require.NoError(t, err)

	program := c.Example(limitMemory(t, smallContainer)+"exec files --name files@127.0.0.1", func(cmd *exec.Cmd) { cmd.Dir = dir })
	c.Gonode("wait files@127.0.0.1 --timeout 1m").Exits(0)
	script, _ := c.Script(fmt.Sprintf(`
Code.compile_file(%q)
Application.put_env(:shop, Shop.Files, timeout: 60_000)
{:ok, "%x"} = Shop.Files.checksum(Shop.Files.download("big.iso"))
IO.puts("transferred")`,
		generate(c, "files@files@127.0.0.1", "Shop.Files"), sum))
	script.Prints("^transferred")
	script.Exits(0)
	stopSmallContainer(t, program)
}

// smallContainer is the memory limit in deploy/kubernetes.
const smallContainer = 128 << 20

// stopSmallContainer checks that a program has stayed within its memory limit, and that it stops cleanly.
func stopSmallContainer(t *testing.T, program *harness.Program) {
	t.Helper()
	peak := harness.PeakMemory(t, program) - harness.FileMemory(t, program)
	t.Logf("the program had up to %d MiB", peak>>20)
	require.LessOrEqual(t, peak, smallContainer)
	program.Stop(syscall.SIGTERM)
}

// The test starts far more concurrent streams than fit into 128 MiB. Each must either work or be refused.
func TestConcurrentStreamsStayWithinMemoryLimit(t *testing.T) {
	needs.Memory(t)
	needs.Elixir(t)
	c := harness.NewElixirCluster(t)
	program := c.Example(limitMemory(t, smallContainer) + "exec payloads --name images@127.0.0.1")
	c.Gonode("wait images@127.0.0.1 --timeout 1m").Exits(0)
	script, _ := c.Script(fmt.Sprintf(`
Code.compile_file(%q)
Application.put_env(:frames, Frames, timeout: 60_000)
parent = self()
hold = fn -> send(parent, :ok); Process.sleep(:infinity) end
read = fn size, background, count -> Frames.render(size, background) |> Stream.drop(count) |> Enum.each(fn _ -> hold.() end) end
megabyte = :binary.copy("x", 1_000_000)

for {name, callers, rounds, f} <- [
  {"small items", 6000, 1, fn -> read.(8, "x", 0) end},
  {"rows of 1 KB", 1000, 1, fn -> read.(1000, "x", 200) end},
  {"items of 1 MB", 200, 5, fn -> read.(1_000_000, "x", 5) end}, # how many start together depends on the timing
  {"arguments of 1 MB", 200, 1, fn -> read.(8, megabyte, 0) end},
  {"uploads", 1000, 1, fn -> throw(Frames.store(Stream.map([megabyte, nil], &(&1 || hold.())))) end}
], round <- 1..rounds do
  Stream.repeatedly(fn -> Frames.store("") end) |> Enum.find(&(&1 == {:ok, 0})) # the earlier streams are being released
  pids = for _ <- 1..callers, do: spawn_link(fn ->
    try do f.() catch
      _, :overloaded -> send(parent, :refused)
      _, {:overloaded, _} -> send(parent, :refused)
      _, {:error, :overloaded} -> send(parent, :refused)
      _, {:error, {:overloaded, _}} -> send(parent, :refused)
    end
  end)
  %%{ok: _} = results = Enum.frequencies(for _ <- pids, do: (receive do result -> result end))
  if round == rounds, do: IO.puts("#{name}: #{inspect(results)}")
  for pid <- pids, do: Process.unlink(pid) && Process.exit(pid, :kill)
end`, writeClient(t, c, "frames@images@127.0.0.1", "Frames")))
	for range 5 {
		t.Log(script.Prints(": %{"))
	}
	script.Exits(0)
	stopSmallContainer(t, program)
}
