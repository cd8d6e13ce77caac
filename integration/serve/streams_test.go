package serve

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
)

// writeClient generates the client module for a service, and returns the path of the file.
func writeClient(t *testing.T, c *harness.Cluster, service, module string) string {
	t.Helper()
	client := c.Gonode("client " + service + " --module " + module)
	client.Exits(0)
	file := filepath.Join(t.TempDir(), "client.ex")
	require.NoError(t, os.WriteFile(file, []byte(client.Stdout.String()), 0o600))
	return file
}

// runExUnit runs ExUnit tests on the node shop@127.0.0.1, and requires that they pass. client is the path of the
// generated module, and script is the path of the test file, followed by any arguments.
func runExUnit(c *harness.Cluster, client, script string) {
	c.T.Helper()
	tests := c.Shell(fmt.Sprintf("exec elixir --name shop@127.0.0.1 --cookie %s -r %s %s", harness.Cookie, client, script))
	tests.Prints(`^([1-9]\d* tests, 0 failures|Result: [1-9]\d* passed)`) // the second form is Elixir 1.20's
	tests.Exits(0)
}

func TestElixirReadsGoIteratorsAsStreams(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		n := c.GoNode("log")
		ended := make(chan error, 1000)
		require.NoError(t, node.ServeMethods(n, "log", node.Methods{
			"numbers(n)": func(n int) iter.Seq[int] {
				return func(yield func(int) bool) {
					for i := 1; i <= n && yield(i); i++ {
					}
				}
			},
			"follow": func(ctx context.Context) iter.Seq[string] {
				return func(yield func(string) bool) {
					yield("first")
					<-ctx.Done()
					ended <- ctx.Err()
				}
			},
			"fail(how)": func(how string) (iter.Seq2[int, error], error) {
				if how == "at once" {
					return nil, errors.New("no log")
				}
				return func(yield func(int, error) bool) {
					yield(1, nil)
					if how == "panic" {
						panic("on fire")
					}
					yield(0, &etf.Error{Reason: gen.Atom("closed")})
				}, nil
			},
		}))
		script, _ := c.Script(fmt.Sprintf(`
Code.compile_file(%q)
[1, 2, 3] = Enum.to_list(Log.numbers(3))
[] = Enum.to_list(Log.numbers(0))
500_000_500_000 = Enum.sum(Log.numbers(1_000_000))

# The stream can be read again, by any process, and need not be read at all.
stream = Log.numbers(5)
[1, 2] = Enum.take(stream, 2)
15 = Task.await(Task.async(fn -> Enum.sum(stream) end))
_ = Log.follow()

%%RuntimeError{message: "no log"} = try do Enum.to_list(Log.fail("at once")) rescue e -> e end
%%ErlangError{original: :closed} = try do Enum.to_list(Log.fail("later")) rescue e -> e end
%%ArgumentError{} = try do Enum.to_list(Log.fail(7)) rescue e -> e end
{{{:panic, "on fire"}, _}, _} = try do Enum.to_list(Log.fail("panic")) catch :exit, reason -> reason end

# Each of these ends the function in Go.
["first"] = Enum.take(Log.follow(), 1)
parent = self()
read = fn -> Enum.each(Log.follow(), &send(parent, &1)) end
task = Task.async(read)
receive do "first" -> Task.shutdown(task) end
pid = spawn(read)
receive do "first" -> Process.exit(pid, :kill) end
for _ <- 1..200, do: spawn(read)
for _ <- 1..200 do
  receive do "first" -> :ok end
end
IO.puts("all read")
IO.gets("")`, writeClient(t, c, "log@log@127.0.0.1", "Log")))
		script.Prints("^all read")
		for range 3 {
			require.ErrorIs(t, <-ended, context.Canceled)
		}
		require.Empty(t, ended)

		// Erlang code can read a stream without a generated module, by calling gen_server:call(Stream, {next, infinity}).
		const read = "{ok, Stream} = gen_server:call({log, 'log@127.0.0.1'}, {numbers, 2}), " +
			"(fun Read() -> case gen_server:call(Stream, {next, infinity}, infinity) of {ok, Items} -> Items ++ Read(); End -> [End] end end)()"
		b := c.Beam("b")
		harness.EvalWithin(t, b, "pong", "net_adm:ping('log@127.0.0.1')")
		harness.Eval(t, b, "[1,2,eof]", read)

		require.NoError(t, script.Cmd.Process.Kill())
		for range 200 {
			require.ErrorIs(t, <-ended, context.Canceled)
		}
		harness.Eventually(t, "nothing is left", func() bool { return n.Stats().Services["log"].Running == 0 })
	})
}

// If the process that opened a stream exits, another reader must get an error rather than eof.
func TestStreamFailsWhenOwnerExits(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		n, b := c.GoNode("log"), c.Beam("b")
		follow := func(ctx context.Context) iter.Seq[int] {
			return func(func(int) bool) { <-ctx.Done() }
		}
		require.NoError(t, node.ServeMethods(n, "log", node.Methods{"follow": follow}))
		harness.Eval(t, b, "{error,normal}", `Reader = self(),
			Owner = spawn(fun() -> Reader ! gen_server:call({log, 'log@127.0.0.1'}, follow), receive stop -> ok end end),
			Stream = receive {ok, Pid} -> Pid end,
			Next = gen_server:send_request(Stream, {next, infinity}),
			{error, {badarg, _}} = gen_server:call(Stream, other), %% then the reader waits
			Owner ! stop,
			case gen_server:wait_response(Next, infinity) of {error, {Why, _}} -> {error, Why}; Reply -> Reply end`)
	})
}

// The test isn't parallel, because its 50 busy iterators delay every goroutine in the process by about 100 ms.
func TestSlowReaderDelaysOnlyItsOwnStream(t *testing.T) {
	needs.Elixir(t)
	c := harness.NewElixirCluster(t)
	n := c.GoNode("log", func(cfg *node.Config) { cfg.TickTime = 4 * time.Second })
	var yielded atomic.Int64
	ended := make(chan struct{}, 1000)
	require.NoError(t, node.ServeMethods(n, "log", node.Methods{
		"forever": func() iter.Seq[int] {
			return func(yield func(int) bool) {
				for i := 0; yield(i); i++ {
					yielded.Add(1)
				}
				ended <- struct{}{}
			}
		},
		"ping": func() {},
	}))
	script, enter := c.Script(fmt.Sprintf(`
Code.compile_file(%q)
Log.forever() |> Stream.each(fn _ -> Process.sleep(10) end) |> Enum.take(20)
IO.puts("slow")
IO.gets("")

parent = self()
for _ <- 1..200, do: spawn(fn -> Enum.each(Log.forever(), fn 0 -> send(parent, :first); _ -> Process.sleep(1000) end) end)
for _ <- 1..200, do: ({:ok, _} = GenServer.call({:log, :"log@127.0.0.1"}, :forever))
for _ <- 1..200 do
  receive do :first -> :ok end
end
{time, :ok} = :timer.tc(&Log.ping/0)
IO.puts("a short call took #{time} us")

for _ <- 1..50, do: spawn(fn -> Enum.each(Log.forever(), & &1) end)
IO.puts("reading")
IO.gets("")`, writeClient(t, c, "log@log@127.0.0.1", "Log")))
	script.Prints("^slow")
	<-ended
	const window, itemSize = 64 << 10, 5 // bytes; the window opens fully after the first batch, but isn't extended
	require.Less(t, yielded.Load(), int64(window/itemSize+2000), "how far the function has run ahead of 20 items")
	enter()
	script.Prints("reading")
	harness.Eventually(t, "all streams are open", func() bool { return n.Stats().Services["log"].Running == 450 })

	harness.Suspend(t, script.Cmd.Process)
	for range 450 {
		<-ended
	}
	harness.Eventually(t, "nothing is left", func() bool { return n.Stats().Services["log"].Running == 0 })
	require.NoError(t, script.Cmd.Process.Kill())
}

// The node stops while two processes are reading. One stream ends soon after the drain has begun, and the other is endless.
func TestShutdownFinishesShortStreamsAndInterruptsEndlessOnes(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		n := c.GoNode("log")
		ticks := func(count int) iter.Seq[int] {
			return func(yield func(int) bool) {
				for i := 1; i <= count && yield(i); i++ {
					time.Sleep(20 * time.Millisecond) // simulates work
					for begin := time.Now(); n.Ready() == nil; {
						harness.Pause(begin)
					}
				}
			}
		}
		require.NoError(t, node.ServeMethods(n, "log", node.Methods{"ticks(count)": ticks}))
		script, _ := c.Script(fmt.Sprintf(`
Code.compile_file(%q)
parent = self()
read = fn n -> try do Log.ticks(n) |> Stream.each(&(&1 == 1 && send(parent, :first))) |> Enum.count() rescue e -> e end end
short = Task.async(fn -> read.(3) end)
endless = Task.async(fn -> read.(1_000_000_000) end)
for _ <- 1..2 do
  receive do :first -> :ok end
end
IO.puts("reading")
IO.inspect({Task.await(short, 60_000), Task.await(endless, 60_000).message})`, writeClient(t, c, "log@log@127.0.0.1", "Log")))
		script.Prints("^reading")
		ctx, cancel := context.WithTimeout(t.Context(), 32*time.Second) // streams get 6 seconds of that
		defer cancel()
		require.NoError(t, n.Shutdown(ctx))
		script.Prints(`{3, "the node is leaving the cluster"}`)
	})
}
