package integration

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"image"
	"image/png"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/needs"
)

// loadExample compiles the Erlang module of an example and loads it into an Erlang node.
func loadExample(t *testing.T, b *beam.Node, path string) {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "examples", path))
	require.NoError(t, err)
	eval(t, b, "module", "{ok, M, Code} = compile:file(%q, [binary, warnings_as_errors]), "+
		"element(1, code:load_binary(M, %q, Code))", path, path)
}

// TestExampleClient shows that examples/client calls an Erlang gen_server and tells apart how a call fails.
func TestExampleClient(t *testing.T) {
	needs.Long(t)
	eachRelease(t, func(t *testing.T, c *cluster) {
		shop := c.beam("shop")
		loadExample(t, shop, "client/stock.erl")
		eval(t, shop, "ok", "element(1, stock:start())")
		client := c.example("exec client stock nut screw '' nut")
		client.exits(0)
		require.Regexp(t, `^nut: 17 \[metal small\]
screw: refused with not_found
: the process ended: \{function_clause,.*
nut: there is no such process
$`, client.stdout.String())
		evalWithin(t, shop, "[]", "nodes()")
	})
}

// TestExampleSubscribe shows that examples/subscribe prints which nodes join and leave, and that an Erlang process
// subscribes to its events.
func TestExampleSubscribe(t *testing.T) {
	needs.Long(t)
	eachRelease(t, func(t *testing.T, c *cluster) {
		shop := c.beam("shop")
		subscribe := c.example(
			"exec subscribe --name subscribe@127.0.0.1 --strategy epmd --hosts shop@127.0.0.1,other@127.0.0.1",
		)
		subscribe.prints("up +shop@127.0.0.1")
		loadExample(t, shop, "subscribe/subscriber.erl")
		eval(t, shop, "true", "is_pid(subscriber:start('subscribe@127.0.0.1'))")
		other := c.beam("other")
		subscribe.prints("up +other@127.0.0.1")
		other.Kill()
		subscribe.prints("down +other@127.0.0.1 connection_closed")
		subscribe.stop(syscall.SIGTERM)
		eventually(t, "the Erlang process has printed the events", func() bool {
			return regexp.MustCompile(`(?s)up other@127.0.0.1.*down other@127.0.0.1.*the Go node is gone`).MatchString(
				shop.Log(),
			)
		})
	})
}

// TestExampleWorker shows that an Erlang supervisor starts, restarts and terminates the Go function of examples/worker.
func TestExampleWorker(t *testing.T) {
	needs.Long(t)
	eachRelease(t, func(t *testing.T, c *cluster) {
		shop := c.beam("shop")
		loadExample(t, shop, "worker/worker.erl")
		worker := c.example("exec worker --name worker@127.0.0.1")
		evalWithin(t, shop, "pong", "net_adm:ping('worker@127.0.0.1')")
		const start = "{ok, S} = worker:start_link('worker@127.0.0.1', self(), %d), "
		eval(
			t, shop, "[1,2,3,1,2,3,1]",
			start+"Rounds = [receive {round, N} -> N end || _ <- lists:seq(1, 7)], gen_server:stop(S), Rounds", 3,
		)

		eval(t, shop, "true", start+"unlink(S)", 1_000_000)
		eval(t, shop, "ok", "supervisor:terminate_child(worker, worker)")
		eval(t, shop, "ok", "{ok, _} = supervisor:restart_child(worker, worker), ok")
		eval(t, shop, "[{active,1},{specs,1},{supervisors,0},{workers,1}]", "lists:sort(supervisor:count_children(worker))")
		worker.stop(syscall.SIGTERM)
		evalWithin(t, shop, "undefined", "whereis(worker)") // it gives up after some attempts
	})
}

// TestExampleStock shows that a service with one worker needs no locks, and that a call of a process sees its earlier
// casts.
func TestExampleStock(t *testing.T) {
	needs.Long(t)
	eachRelease(t, func(t *testing.T, c *cluster) {
		shop := c.beam("shop")
		c.example("exec stock --name stock@127.0.0.1")
		evalWithin(t, shop, "pong", "net_adm:ping('stock@127.0.0.1')")
		// the node is up before its service
		evalWithin(t, shop, "{ok,0}", "catch gen_server:call({stock, 'stock@127.0.0.1'}, {add, tea, 0})")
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
		eval(t, shop, "[[10,20,30,40,50]]", sees)
		eval(t, shop, "{ok,5000}", "gen_server:call({stock, 'stock@127.0.0.1'}, {add, tea, 0})")
		eval(
			t, shop, "{error,<<\"only 5000 of tea left\">>}",
			"gen_server:call({stock, 'stock@127.0.0.1'}, {add, tea, -5001})",
		)
	})
}

// TestExampleThumbnails shows the calls of thumbnails.erl, which turn to another node when one has left.
func TestExampleThumbnails(t *testing.T) {
	needs.Long(t)
	eachRelease(t, func(t *testing.T, c *cluster) {
		shop := c.beam("shop")
		loadExample(t, shop, "thumbnails/thumbnails.erl")
		service := c.example("exec thumbnails --name thumbnails@127.0.0.1")
		other := c.example("exec thumbnails --name other@127.0.0.1")
		evalWithin(t, shop, "[pong,pong]", "[net_adm:ping(Node) || Node <- ['thumbnails@127.0.0.1', 'other@127.0.0.1']]")
		photo := fmt.Sprintf("Photo = base64:decode(%q), ", base64.StdEncoding.EncodeToString(picture(t)))
		for _, name := range []string{"thumbnails", "other"} {
			// the node is up before its service
			evalWithin(t, shop, "ok", photo+"element(1, catch thumbnails:shrink(Photo, 20, ['%s@127.0.0.1']))", name)
		}
		eval(
			t, shop, "{ok,<<137,80,78,71>>}",
			photo+"{ok, <<Start:4/binary, _/binary>>} = thumbnails:shrink(Photo, 20), {ok, Start}",
		)
		eval(t, shop, "error", "element(1, thumbnails:shrink(<<\"x\">>, 20))")
		service.stop(syscall.SIGTERM)
		eval(t, shop, "ok", photo+"element(1, thumbnails:shrink(Photo, 20, ['thumbnails@127.0.0.1', 'other@127.0.0.1']))")
		other.stop(syscall.SIGTERM)
		requireQuiet(t, shop)
	})
}

// picture returns a PNG of 60 by 30 pixels.
func picture(t *testing.T) []byte {
	t.Helper()
	var file bytes.Buffer
	require.NoError(t, png.Encode(&file, image.NewGray(image.Rect(0, 0, 60, 30))))
	return file.Bytes()
}

// TestExampleTeam shows that examples/team shares a process group with Erlang processes.
func TestExampleTeam(t *testing.T) {
	needs.Long(t)
	eachRelease(t, func(t *testing.T, c *cluster) {
		a := c.beam("a")
		startPG(t, a)
		team := c.example("exec team")
		team.prints("members: 1")
		eval(t, a, "pong", "net_adm:ping('team@127.0.0.1')")
		eval(t, a, "ok", "pg:join(team, gonode_test:recorder(member))")
		team.prints("members: 2")
		evalWithin(t, a, "2", "length(pg:get_members(team))")
		eval(t, a, "[hello,hello]", "[Pid ! hello || Pid <- pg:get_members(team)]")
		team.prints("message: hello")
		team.stop(syscall.SIGINT)
		evalWithin(t, a, "1", "length(pg:get_members(team))")
		requireQuiet(t, a)
	})
}

// TestExamplePubSub shows that examples/pubsub answers what an Erlang node broadcasts.
func TestExamplePubSub(t *testing.T) {
	needs.Long(t)
	eachRelease(t, func(t *testing.T, c *cluster) {
		shop := c.beam("shop")
		startPubSub(t, shop, "2.2", 1)
		example := c.example("exec pubsub --name pubsub@127.0.0.1")
		evalWithin(t, shop, "pong", "net_adm:ping('pubsub@127.0.0.1')")
		eventually(t, "it answers", func() bool {
			eval(t, shop, "ok", `gonode_phoenix:broadcast(%s, <<"room:42">>, #{text => <<"hello">>})`, pubsub)
			return shop.Eval(
				t, "[Text || #{event := <<\"shout\">>, payload := #{text := Text}} <- gonode_test:recorded(room)]",
			) != "[]"
		})
		eval(t, shop, "[<<\"HELLO\">>]", "lists:usort([Text || #{payload := #{text := Text}} <- gonode_test:recorded(room)])")
		example.stop(syscall.SIGTERM)
		requireQuiet(t, shop)
	})
}
