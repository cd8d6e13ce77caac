package integration

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/needs"
	"gonode/node"
	"gonode/phoenix"
)

const pubsub = "'Elixir.MyApp.PubSub'"

// startPubSub starts the PubSub MyApp.PubSub on an Erlang node, with a recorder that has subscribed to room:42.
func startPubSub(t *testing.T, b *beam.Node, version string, poolSize int) {
	t.Helper()
	eval(t, b, "ok", "gonode_phoenix:start(%s, %q, %d)", pubsub, version, poolSize)
	eval(
		t, b, "ok",
		`gonode_test:recorder(room), gonode_test:record(room, fun() -> gonode_phoenix:subscribe(%s, <<"room:42">>) end)`,
		pubsub,
	)
}

func openPhoenix(t *testing.T, g *node.Node) *phoenix.PubSub {
	t.Helper()
	app, err := phoenix.Open(g)
	require.NoError(t, err)
	return app.PubSub("MyApp.PubSub")
}

// awaitSubscriber waits until an Erlang node knows all workers of a subscriber.
func awaitSubscriber(t *testing.T, b *beam.Node, g *node.Node) {
	t.Helper()
	evalWithin(t, b, "true", "Scope = 'Elixir.Phoenix.PubSub', Groups = tuple_to_list(persistent_term:get(%s)), "+
		"lists:all(fun(G) -> lists:any(fun(P) -> node(P) =:= '%s' end, pg:get_members(Scope, G)) end, Groups)", pubsub,
		g.Name())
}

// requireStream requires that all messages of gonode_phoenix:stream/4 arrive once, and those of each sender in order.
func requireStream(t *testing.T, sub *phoenix.Subscription, senders, count int) {
	t.Helper()
	next := make(map[int]int)
	for range senders * count {
		m, err := sub.Next(waiting(t))
		require.NoError(t, err)
		var id [2]int
		require.NoError(t, m.Decode(&id))
		next[id[0]]++
		require.Equal(t, next[id[0]], id[1], "sender %d", id[0])
	}
	require.Zero(t, sub.Dropped())
}

// TestPubSub shows that Go and Erlang nodes share a Phoenix.PubSub: each subscriber gets every message once and in
// order, for all versions and pool sizes, and also if the Go node is hidden.
func TestPubSub(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		for i, test := range []struct {
			version  string
			poolSize int
			hidden   bool
		}{{"2.2", 5, false}, {"2.2", 1, true}, {"2.1.0", 2, false}, {"2.0", 1, false}} {
			t.Run(fmt.Sprintf("%s pool %d hidden %v", test.version, test.poolSize, test.hidden), func(t *testing.T) {
				if i > 0 {
					needs.Long(t)
				}
				c := newCluster(t, c.release)
				hidden := func(cfg *node.Config) { cfg.Hidden = test.hidden }
				testPubSub(t, c, c.goNode("go", quietly, hidden), test.version, test.poolSize)
			})
		}
	})
}

func testPubSub(t *testing.T, c *cluster, g *node.Node, version string, poolSize int) {
	const senders, count = 10, 100
	a, b := c.beam("a"), c.beam("b")
	eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
	startPubSub(t, a, version, poolSize)
	ps := openPhoenix(t, g)
	sub := ps.Subscribe(t.Context(), "room:42")
	other := ps.Subscribe(t.Context(), "room:42")
	elsewhere := ps.Subscribe(t.Context(), "room:7")
	connect(t, g, a, b)
	startPubSub(t, b, version, poolSize)
	for _, node := range []*beam.Node{a, b} {
		awaitSubscriber(t, node, g)
		eval(t, node, "ok", `gonode_phoenix:stream(%s, <<"room:42">>, %d, %d)`, pubsub, senders, count)
		requireStream(t, sub, senders, count)
		requireStream(t, other, senders, count)
		for _, recorder := range []*beam.Node{a, b} {
			eval(
				t, recorder, "[]", "gonode_phoenix:disorder(gonode_test:await(room, %d, 30000), %[1]d div %d, %[2]d)",
				senders*count, count,
			)
			eval(t, recorder, "ok", "gonode_test:clear(room)")
		}
	}

	// From Go to everybody.
	for j := range count {
		require.NoError(t, ps.Broadcast(waiting(t), "room:42", []int{1, j + 1}))
	}
	require.NoError(t, ps.BroadcastEvent(waiting(t), "room:42", "new_msg", map[string]string{"body": "hello"}))
	requireStream(t, sub, 1, count)
	m, err := sub.Next(waiting(t))
	require.NoError(t, err)
	require.Equal(t, `new_msg #{<<"body">> => <<"hello">>}`, m.Event+" "+m.String())
	for _, node := range []*beam.Node{a, b} {
		eval(t, node, "[]", "gonode_phoenix:disorder(gonode_test:await(room, %d, 30000), 1, %[2]d)", count+1, count)
		eval(t, node, "true", `lists:last(gonode_test:recorded(room)) =:= #{'__struct__' => 'Elixir.Phoenix.Socket.Broadcast',
			topic => <<"room:42">>, event => <<"new_msg">>, payload => #{<<"body">> => <<"hello">>}}`)
	}

	// To subscribers on one node.
	eval(t, a, "ok", `gonode_phoenix:direct_broadcast('go@127.0.0.1', %s, <<"room:7">>, hello)`, pubsub)
	m, err = elsewhere.Next(waiting(t))
	require.NoError(t, err)
	require.Equal(t, "hello", m.String())
	requireQuiet(t, a)
	requireQuiet(t, b)
}

// TestPubSubDuringRestarts shows that no broadcast is lost or delayed out of order while another Go node is killed and
// started again.
func TestPubSubDuringRestarts(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		restarts, uptime := 2, time.Duration(0)
		if needs.Asked("all") {
			restarts, uptime = 5, 2*time.Second
		}
		b, g := c.beam("b"), c.goNode("go", quietly)
		startPubSub(t, b, "2.2", 1)
		ps := openPhoenix(t, g)
		sub := ps.Subscribe(t.Context(), "room:42")
		connect(t, g, b)
		awaitSubscriber(t, b, g)
		require.NoError(t, ps.Wait(waiting(t)))
		eval(t, b, "true", `gonode_phoenix:ticker(%s, <<"room:42">>)`, pubsub)

		const victims = "length([P || P <- pg:get_members('Elixir.Phoenix.PubSub', 'Elixir.MyApp.PubSub.Adapter'), node(P) =:= 'victim@127.0.0.1'])"
		sent := 0
		for range restarts {
			_, kill := c.goProcess("victim")
			eval(t, b, "pong", "net_adm:ping('victim@127.0.0.1')")
			evalWithin(t, b, "1", victims)
			for begin := time.Now(); sent == 0 || time.Since(begin) < uptime; time.Sleep(time.Millisecond) {
				sent++
				require.NoError(t, ps.Broadcast(waiting(t), "room:42", []int{2, sent}))
			}
			kill()
			evalWithin(t, b, "0", victims)
		}

		ticks, err := strconv.Atoi(b.Eval(t, "gonode_phoenix:stop_ticker()"))
		require.NoError(t, err)
		next := make(map[int]int)
		for range ticks + sent {
			m, err := sub.Next(waiting(t))
			require.NoError(t, err)
			var id [2]int
			require.NoError(t, m.Decode(&id))
			next[id[0]]++
			require.Equal(t, next[id[0]], id[1], "sender %d", id[0])
		}
		eval(t, b, "true", "length(gonode_test:await(room, %d, 30000)) =:= %[1]d", ticks+sent)
		requireQuiet(t, b)
	})
}

// TestPresence shows that a Go program appears in a Phoenix.Presence, and stays there when the Erlang node that holds
// its entry leaves.
func TestPresence(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		a := c.beam("a")
		b := c.beam("b")
		g := c.goNode("go", quietly)
		app, err := phoenix.Open(g)
		require.NoError(t, err)
		presence := app.Presence("MyAppWeb.Presence")
		type meta struct{ Status string }
		requireAbsent := func() {
			eventually(t, "Track says that no node runs the Presence", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond) // a busy node may need more
				defer cancel()
				_, err := presence.Track(ctx, "room:42", "geo", meta{"idle"})
				require.Error(t, err)
				return errors.Is(err, phoenix.ErrNoNodes)
			})
		}
		requireAbsent()

		for _, node := range []*beam.Node{a, b} {
			startPubSub(t, node, "2.2", 1)
			connect(t, g, node)
			require.NoError(t, app.PubSub("MyApp.PubSub").Wait(waiting(t)))
			if node == a { // it has the module but doesn't run it yet
				requireAbsent()
			}
			eval(t, node, "true", "is_pid('Elixir.MyAppWeb.Presence':start())")
		}
		const list = `'Elixir.MyAppWeb.Presence':list(<<"room:42">>)`
		tracked, err := presence.Track(waiting(t), "room:42", "geo", meta{"idle"})
		require.NoError(t, err)
		eval(t, a, "true", list+` =:= #{<<"geo">> => #{metas => [#{phx_ref => <<"ref">>, status => <<"idle">>}]}}`)
		require.NoError(t, tracked.Update(waiting(t), meta{"busy"}))
		var present map[string]struct{ Metas []meta }
		require.NoError(t, presence.List(waiting(t), "room:42", &present))
		require.Equal(t, []meta{{"busy"}}, present["geo"].Metas)

		a.Kill()
		evalWithin(t, b, "true", list+` =:= #{<<"geo">> => #{metas => [#{phx_ref => <<"ref">>, status => <<"busy">>}]}}`)
		eval(t, b, "true", "exit(whereis('Elixir.MyAppWeb.Presence'), kill), "+
			"gonode_test:wait(fun() -> whereis('Elixir.MyAppWeb.Presence') =:= undefined end), is_pid('Elixir.MyAppWeb.Presence':start())")
		evalWithin(t, b, "1", "map_size("+list+")")
		tracked.Close()
		evalWithin(t, b, "0", "map_size("+list+")")
	})
}

// TestPubSubWithHungNode shows that the other nodes get all messages in time while one reads nothing.
func TestPubSubWithHungNode(t *testing.T) {
	oneRelease(t, func(t *testing.T, c *cluster) {
		const count = 20
		b, g := c.beam("b"), c.goNode("go", quietly)
		startPubSub(t, b, "2.2", 1)
		process, _ := c.goProcess("hung")
		ps := openPhoenix(t, g)
		require.NoError(t, g.Connect(waiting(t), "hung@127.0.0.1"))
		require.NoError(t, ps.Wait(waiting(t)))
		connect(t, g, b)
		eventually(t, "the Go node knows both", func() bool {
			require.NoError(t, ps.Broadcast(waiting(t), "room:42", atom("hello")))
			return b.Eval(t, "gonode_test:recorded(room)") != "[]"
		})

		resume := suspend(t, process)
		defer resume()
		more := strings.Repeat("more than a socket holds ", 2<<20)
		require.NoError(t, g.Send(t.Context(), gen.ProcessID{Name: "nobody", Node: "hung@127.0.0.1"}, more))
		for j := range count {
			ctx, cancel := context.WithCancel(t.Context())
			sent := make(chan error)
			go func() { sent <- ps.Broadcast(ctx, "room:42", []int{1, j + 1}) }() // ends below
			evalWithin(t, b, fmt.Sprintf("[1,%d]", j+1), "lists:last(gonode_test:recorded(room))")
			cancel()
			require.ErrorIs(t, <-sent, context.Canceled, "it waits for the node that reads nothing")
		}
	})
}
