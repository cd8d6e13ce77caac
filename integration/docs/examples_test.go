package docs

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"image"
	"image/png"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
)

// loadExample compiles the Erlang module of an example and loads it into an Erlang node.
func loadExample(t *testing.T, b *beam.Node, path string) {
	t.Helper()
	path, err := filepath.Abs(filepath.Join(harness.Root, "examples", path))
	require.NoError(t, err)
	harness.Eval(t, b, "module", "{ok, M, Code} = compile:file(%q, [binary, warnings_as_errors]), "+
		"element(1, code:load_binary(M, %q, Code))", path, path)
}

// The test checks that examples/client calls an Erlang gen_server and distinguishes the ways in which a call can fail.
func TestClientExampleCallsErlangGenServer(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		loadExample(t, shop, "client/stock.erl")
		harness.Eval(t, shop, "ok", "element(1, stock:start())")
		client := c.Example("exec client stock nut screw '' nut")
		client.Exits(0)
		require.Regexp(t, `^nut: 17 \[metal small\]
screw: refused with not_found
: the process ended: \{function_clause,.*
nut: there is no such process
$`, client.Stdout.String())
		harness.EvalWithin(t, shop, "[]", "nodes(connected)")

		shop.Kill()
		client = c.Example("exec client stock nut")
		client.Exits(0)
		require.Contains(t, client.Stdout.String(), "nut: not sent, so it is safe to try again: call ")
	})
}

// The test checks that examples/subscribe prints which nodes join and leave, and that an Erlang process can subscribe to
// its events.
func TestSubscribeExampleReportsJoinsAndLeaves(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop", harness.CodePath(c.CompileErlangLibrary()))
		subscribe := c.Example("exec subscribe --name subscribe@127.0.0.1 --strategy epmd --hosts shop@127.0.0.1,other@127.0.0.1")
		subscribe.Prints("up +shop@127.0.0.1")
		loadExample(t, shop, "subscribe/subscriber.erl")
		harness.Eval(t, shop, "true", "is_pid(subscriber:start('subscribe@127.0.0.1'))")
		subscriberPrints := func(line string) {
			harness.Eventually(t, "the Erlang process has printed "+line, func() bool { return strings.Contains(shop.Log(), line) })
		}
		shell := c.Beam("shell", harness.Hidden)
		harness.Eval(t, shell, "pong", "net_adm:ping('subscribe@127.0.0.1')")
		shell.Kill()
		other := c.Beam("other")
		subscribe.Prints("up +other@127.0.0.1")
		subscriberPrints("up other@127.0.0.1")
		other.Kill()
		subscribe.Prints("down +other@127.0.0.1 connection_closed")
		subscriberPrints("down other@127.0.0.1")
		subscribe.Stop(syscall.SIGTERM)
		require.NotContains(t, subscribe.Stdout.String()+shop.Log(), "shell@", "hidden nodes aren't printed")
	})
}

// The test checks that examples/strategy joins a cluster, follows its registry, and is the code that the manual shows.
func TestStrategyExampleJoinsRegisteredNodes(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		_, section, _ := strings.Cut(harness.ReadFile(t, "docs/strategies.md"), "\n## Writing your own strategy\n")
		for line := range strings.Lines(manual.Blocks(section, "go")[0]) {
			require.Contains(t, harness.ReadFile(t, "examples/strategy/main.go"), line)
		}
		dir := t.TempDir()
		require.NoError(t, os.Mkdir(filepath.Join(dir, "nodes"), 0o700))
		register := func(name string) { require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes", name), nil, 0o600)) }
		shop, web, jobs := c.Beam("shop"), c.Beam("web"), c.Beam("jobs", func(o *beam.Options) { o.Hidden = true })
		harness.Eval(t, shop, "pong", "net_adm:ping('web@127.0.0.1')")

		register("gone@127.0.0.1")
		register("shop@127.0.0.1")
		program := c.Example("cd " + dir + " && exec strategy --name go@127.0.0.1")
		harness.EvalWithin(t, web, "['go@127.0.0.1','shop@127.0.0.1']", "lists:sort(nodes(connected))")
		harness.Eval(t, jobs, "[]", "nodes(connected)")

		register("jobs@127.0.0.1")
		harness.EvalWithin(t, jobs, "['go@127.0.0.1']", "nodes(connected)")
		program.Stop(syscall.SIGTERM)
	})
}

// The test checks that an Erlang supervisor starts, restarts and terminates the Go function in examples/worker.
func TestWorkerExampleRunsUnderErlangSupervisor(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		loadExample(t, shop, "worker/worker.erl")
		worker := c.Example("exec worker --name worker@127.0.0.1")
		harness.EvalWithin(t, shop, "pong", "net_adm:ping('worker@127.0.0.1')")
		const start = "{ok, S} = worker:start_link('worker@127.0.0.1', self(), %d), "
		harness.Eval(
			t, shop, "[1,2,3,1,2,3,1]",
			start+"Rounds = [receive {round, N} -> N end || _ <- lists:seq(1, 7)], gen_server:stop(S), Rounds", 3,
		)

		harness.Eval(t, shop, "true", start+"unlink(S)", 1_000_000)
		harness.Eval(t, shop, "ok", "supervisor:terminate_child(worker, worker)")
		harness.Eval(t, shop, "ok", "{ok, _} = supervisor:restart_child(worker, worker), ok")
		harness.Eval(t, shop, "[{active,1},{specs,1},{supervisors,0},{workers,1}]", "lists:sort(supervisor:count_children(worker))")
		worker.Stop(syscall.SIGTERM)
		harness.EvalWithin(t, shop, "undefined", "whereis(worker)") // the supervisor gives up after a few restarts
	})
}

// The test checks that a service with one worker needs no locks, and that a call sees the effects of earlier casts from
// the same process.
func TestStockExampleHandlesRequestsInOrder(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		c.Example("exec stock --name stock@127.0.0.1")
		harness.EvalWithin(t, shop, "pong", "net_adm:ping('stock@127.0.0.1')")
		// Retry, because the node is up before its service is registered.
		harness.EvalWithin(t, shop, "{ok,0}", "catch gen_server:call({stock, 'stock@127.0.0.1'}, {add, tea, 0})")
		const sees = `Stock = {stock, 'stock@127.0.0.1'}, Main = self(),
			Worker = fun(Item) ->
				Seen = [begin
					[gen_server:cast(Stock, {add, I, 1}) || I <- [Item, tea], _ <- lists:seq(1, 10)],
					{ok, Count} = gen_server:call(Stock, {add, Item, 0}),
					Count
				end || _ <- lists:seq(1, 5)],
				Main ! {done, Seen}
			end,
			[spawn(fun() -> Worker(integer_to_binary(I)) end) || I <- lists:seq(1, 100)],
			lists:usort([receive {done, Seen} -> Seen after 60000 -> timeout end || _ <- lists:seq(1, 100)])`
		harness.Eval(t, shop, "[[10,20,30,40,50]]", sees)
		harness.Eval(t, shop, "{ok,5000}", "gen_server:call({stock, 'stock@127.0.0.1'}, {add, tea, 0})")
		harness.Eval(
			t, shop, "{error,<<\"only 5000 of tea left\">>}",
			"gen_server:call({stock, 'stock@127.0.0.1'}, {add, tea, -5001})",
		)
	})
}

func TestThumbnailsExampleServesErlangAndFailsOver(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		loadExample(t, shop, "thumbnails/thumbnails.erl")
		service := c.Example("exec thumbnails --name thumbnails@127.0.0.1")
		other := c.Example("exec thumbnails --name other@127.0.0.1")
		harness.EvalWithin(t, shop, "[pong,pong]", "[net_adm:ping(Node) || Node <- ['thumbnails@127.0.0.1', 'other@127.0.0.1']]")
		photo := fmt.Sprintf("Photo = base64:decode(%q), ", base64.StdEncoding.EncodeToString(picture(t)))
		for _, name := range []string{"thumbnails", "other"} {
			// Retry, because the node is up before its service is registered.
			harness.EvalWithin(t, shop, "ok", photo+"element(1, catch thumbnails:shrink(Photo, 20, ['%s@127.0.0.1']))", name)
		}
		harness.Eval(
			t, shop, "{ok,<<137,80,78,71>>}",
			photo+"{ok, <<Start:4/binary, _/binary>>} = thumbnails:shrink(Photo, 20), {ok, Start}",
		)
		harness.Eval(t, shop, "error", "element(1, thumbnails:shrink(<<\"x\">>, 20))")
		service.Stop(syscall.SIGTERM)
		harness.Eval(t, shop, "ok", photo+"element(1, thumbnails:shrink(Photo, 20, ['thumbnails@127.0.0.1', 'other@127.0.0.1']))")
		other.Stop(syscall.SIGTERM)
		harness.RequireQuiet(t, shop)
	})
}

// picture returns a PNG of 60 by 30 pixels.
func picture(t *testing.T) []byte {
	t.Helper()
	var file bytes.Buffer
	require.NoError(t, png.Encode(&file, image.NewGray(image.Rect(0, 0, 60, 30))))
	return file.Bytes()
}

func TestTeamExampleSharesProcessGroupWithErlang(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		harness.StartPG(t, a)
		team := c.Example("exec team")
		team.Prints("members: 1")
		harness.Eval(t, a, "pong", "net_adm:ping('team@127.0.0.1')")
		harness.Eval(t, a, "ok", "pg:join(team, gonode_test:recorder(member))")
		team.Prints("members: 2")
		harness.EvalWithin(t, a, "2", "length(pg:get_members(team))")
		harness.Eval(t, a, "[hello,hello]", "[Pid ! hello || Pid <- pg:get_members(team)]")
		team.Prints("message: hello")
		team.Stop(syscall.SIGINT)
		harness.EvalWithin(t, a, "1", "length(pg:get_members(team))")
		harness.RequireQuiet(t, a)
	})
}

func TestPubSubExampleRespondsToBroadcast(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		shop := c.Beam("shop")
		harness.StartPubSub(t, shop, "2.2", 1)
		example := c.Example("exec pubsub --name pubsub@127.0.0.1")
		harness.EvalWithin(t, shop, "pong", "net_adm:ping('pubsub@127.0.0.1')")
		harness.Eventually(t, "it answers", func() bool {
			harness.Eval(t, shop, "ok", `gonode_phoenix:broadcast(%s, <<"room:42">>, #{text => <<"hello">>})`, harness.PubSub)
			return shop.Eval(t, "[Text || #{event := <<\"shout\">>, payload := #{text := Text}} <- gonode_test:recorded(room)]") != "[]"
		})
		harness.Eval(t, shop, "[<<\"HELLO\">>]", "lists:usort([Text || #{payload := #{text := Text}} <- gonode_test:recorded(room)])")
		example.Stop(syscall.SIGTERM)
		harness.RequireQuiet(t, shop)
	})
}
