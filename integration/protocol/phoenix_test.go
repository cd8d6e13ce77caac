package protocol

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
	"gonode/phoenix"
)

func openPhoenix(t *testing.T, g *node.Node) *phoenix.PubSub {
	t.Helper()
	app, err := phoenix.Open(g)
	require.NoError(t, err)
	return app.PubSub("MyApp.PubSub")
}

// awaitSubscriber waits until b sees the named node in every process group of the PubSub pool.
func awaitSubscriber(t *testing.T, b *beam.Node, name string) {
	t.Helper()
	harness.EvalWithin(t, b, "true", "Scope = 'Elixir.Phoenix.PubSub', Groups = tuple_to_list(persistent_term:get(%s)), "+
		"lists:all(fun(G) -> lists:any(fun(P) -> node(P) =:= '%s' end, pg:get_members(Scope, G)) end, Groups)", harness.PubSub,
		name)
}

// requireStream requires that every message from gonode_phoenix:stream/4 arrives once, in each sender's order.
func requireStream(t *testing.T, sub *phoenix.Subscription, senders, count int) {
	t.Helper()
	next := make(map[int]int)
	for range senders * count {
		m, err := sub.Next(harness.Context(t))
		require.NoError(t, err)
		var id [2]int
		require.NoError(t, m.Decode(&id))
		next[id[0]]++
		require.Equal(t, next[id[0]], id[1], "sender %d", id[0])
	}
	require.Zero(t, sub.Dropped())
}

// Each subscriber must receive every message once and in order, with all Phoenix.PubSub versions and pool sizes, and even
// if the Go node is hidden.
func TestPubSubDeliversBetweenGoAndErlang(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		for i, test := range []struct {
			version  string
			poolSize int
			mode     string
		}{{"2.2", 5, "default"}, {"2.2", 5, "visible"}, {"2.2", 1, "hidden"}, {"2.1.0", 2, "default"}, {"2.0", 1, "visible"}} {
			if i > 2 && !slices.Contains(harness.Newest(t), c.Release) {
				break // older Phoenix versions differ only in their messages, so one OTP release is enough for them
			}
			t.Run(fmt.Sprintf("%s pool %d %s", test.version, test.poolSize, test.mode), func(t *testing.T) {
				if i > 1 {
					needs.Long(t)
				}
				c := harness.NewCluster(t, c.Release)
				mode := func(cfg *node.Config) { cfg.Visible, cfg.Hidden = test.mode == "visible", test.mode == "hidden" }
				testPubSub(t, c, c.GoNode("go", harness.Quietly, mode), test.version, test.poolSize)
			})
		}
	})
}

func testPubSub(t *testing.T, c *harness.Cluster, g *node.Node, version string, poolSize int) {
	const senders, count = 10, 100
	a, b := c.Beam("a"), c.Beam("b")
	harness.Eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
	harness.StartPubSub(t, a, version, poolSize)
	ps := openPhoenix(t, g)
	sub := ps.Subscribe(t.Context(), "room:42")
	other := ps.Subscribe(t.Context(), "room:42")
	elsewhere := ps.Subscribe(t.Context(), "room:7")
	harness.Connect(t, g, a, b)
	harness.StartPubSub(t, b, version, poolSize)
	awaitSubscriber(t, a, b.Name())
	awaitSubscriber(t, b, a.Name())
	for _, node := range []*beam.Node{a, b} {
		awaitSubscriber(t, node, g.Name())
		harness.Eval(t, node, "ok", `gonode_phoenix:stream(%s, <<"room:42">>, %d, %d)`, harness.PubSub, senders, count)
		requireStream(t, sub, senders, count)
		requireStream(t, other, senders, count)
		for _, recorder := range []*beam.Node{a, b} {
			harness.Eval(
				t, recorder, "[]", "gonode_phoenix:disorder(gonode_test:await(room, %d, 30000), %[1]d div %d, %[2]d)",
				senders*count, count,
			)
			harness.Eval(t, recorder, "ok", "gonode_test:clear(room)")
		}
	}

	// Broadcast from Go to all nodes.
	for j := range count {
		require.NoError(t, ps.Broadcast(harness.Context(t), "room:42", []int{1, j + 1}))
	}
	require.NoError(t, ps.BroadcastEvent(harness.Context(t), "room:42", "new_msg", map[string]string{"body": "hello"}))
	requireStream(t, sub, 1, count)
	m, err := sub.Next(harness.Context(t))
	require.NoError(t, err)
	require.Equal(t, `new_msg #{<<"body">> => <<"hello">>}`, m.Event+" "+m.String())
	for _, node := range []*beam.Node{a, b} {
		harness.Eval(t, node, "[]", "gonode_phoenix:disorder(gonode_test:await(room, %d, 30000), 1, %[2]d)", count+1, count)
		harness.Eval(t, node, "true", `lists:last(gonode_test:recorded(room)) =:= #{'__struct__' => 'Elixir.Phoenix.Socket.Broadcast',
			topic => <<"room:42">>, event => <<"new_msg">>, payload => #{<<"body">> => <<"hello">>}}`)
	}

	// Broadcast to the subscribers on one node only.
	harness.Eval(t, a, "ok", `gonode_phoenix:direct_broadcast('go@127.0.0.1', %s, <<"room:7">>, hello)`, harness.PubSub)
	m, err = elsewhere.Next(harness.Context(t))
	require.NoError(t, err)
	require.Equal(t, "hello", m.String())
	harness.RequireQuiet(t, a)
	harness.RequireQuiet(t, b)
}

func TestPubSubLosesNothingWhileAnotherNodeRestarts(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		restarts, uptime := 2, time.Duration(0)
		if needs.Asked("all") {
			restarts, uptime = 5, 2*time.Second
		}
		b, g := c.Beam("b"), c.GoNode("go", harness.Quietly)
		harness.StartPubSub(t, b, "2.2", 1)
		ps := openPhoenix(t, g)
		sub := ps.Subscribe(t.Context(), "room:42")
		harness.Connect(t, g, b)
		awaitSubscriber(t, b, g.Name())
		require.NoError(t, ps.Wait(harness.Context(t)))
		harness.Eval(t, b, "true", `gonode_phoenix:ticker(%s, <<"room:42">>)`, harness.PubSub)

		const victims = "length([P || P <- pg:get_members('Elixir.Phoenix.PubSub', 'Elixir.MyApp.PubSub.Adapter'), node(P) =:= 'victim@127.0.0.1'])"
		sent := 0
		for range restarts {
			_, kill := startGoProcess(c, "victim")
			harness.Eval(t, b, "pong", "net_adm:ping('victim@127.0.0.1')")
			harness.EvalWithin(t, b, "1", victims)
			for begin := time.Now(); sent == 0 || time.Since(begin) < uptime; time.Sleep(time.Millisecond) {
				sent++
				require.NoError(t, ps.Broadcast(harness.Context(t), "room:42", []int{2, sent}))
			}
			kill()
			harness.EvalWithin(t, b, "0", victims)
		}

		ticks, err := strconv.Atoi(b.Eval(t, "gonode_phoenix:stop_ticker()"))
		require.NoError(t, err)
		next := make(map[int]int)
		for range ticks + sent {
			m, err := sub.Next(harness.Context(t))
			require.NoError(t, err)
			var id [2]int
			require.NoError(t, m.Decode(&id))
			next[id[0]]++
			require.Equal(t, next[id[0]], id[1], "sender %d", id[0])
		}
		harness.Eval(t, b, "true", "length(gonode_test:await(room, %d, 30000)) =:= %[1]d", ticks+sent)
		harness.RequireQuiet(t, b)
	})
}

// A Go program appears in a Phoenix.Presence, and stays there when the Erlang node that holds its entry leaves.
func TestPresenceEntrySurvivesLossOfErlangNode(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		b := c.Beam("b")
		g := c.GoNode("go", harness.Quietly)
		app, err := phoenix.Open(g)
		require.NoError(t, err)
		presence := app.Presence("MyAppWeb.Presence")
		type meta struct{ Status string }
		requireAbsent := func() {
			harness.Eventually(t, "Track says that no node runs the Presence", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond) // a timeout causes a retry
				defer cancel()
				_, err := presence.Track(ctx, "room:42", "geo", meta{"idle"})
				require.Error(t, err)
				return errors.Is(err, phoenix.ErrNoNodes)
			})
		}
		requireAbsent()

		for _, node := range []*beam.Node{a, b} {
			harness.StartPubSub(t, node, "2.2", 1)
			harness.Connect(t, g, node)
			require.NoError(t, app.PubSub("MyApp.PubSub").Wait(harness.Context(t)))
			if node == a { // a has the Presence module, but hasn't started it yet
				requireAbsent()
			}
			harness.Eval(t, node, "true", "is_pid('Elixir.MyAppWeb.Presence':start())")
		}
		const list = `'Elixir.MyAppWeb.Presence':list(<<"room:42">>)`
		tracked, err := presence.Track(harness.Context(t), "room:42", "geo", meta{"idle"})
		require.NoError(t, err)
		harness.Eval(t, a, "true", list+` =:= #{<<"geo">> => #{metas => [#{phx_ref => <<"ref">>, status => <<"idle">>}]}}`)
		require.NoError(t, tracked.Update(harness.Context(t), meta{"busy"}))
		var present map[string]struct{ Metas []meta }
		require.NoError(t, presence.List(harness.Context(t), "room:42", &present))
		require.Equal(t, []meta{{"busy"}}, present["geo"].Metas)

		a.Kill()
		harness.EvalWithin(t, b, "true", list+` =:= #{<<"geo">> => #{metas => [#{phx_ref => <<"ref">>, status => <<"busy">>}]}}`)
		harness.Eval(t, b, "true", "exit(whereis('Elixir.MyAppWeb.Presence'), kill), "+
			"gonode_test:wait(fun() -> whereis('Elixir.MyAppWeb.Presence') =:= undefined end), is_pid('Elixir.MyAppWeb.Presence':start())")
		harness.EvalWithin(t, b, "1", "map_size("+list+")")
		tracked.Close()
		harness.EvalWithin(t, b, "0", "map_size("+list+")")
	})
}

func TestHungNodeDoesNotDelayBroadcastsToOthers(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		const count = 20
		// Use a long tick time, so that the hung node isn't disconnected.
		b := c.Beam("b", func(o *beam.Options) { o.Args = append(o.Args, "-kernel", "net_ticktime", "3600") })
		g := c.GoNode("go", harness.Quietly, func(cfg *node.Config) { cfg.TickTime = time.Hour })
		harness.StartPubSub(t, b, "2.2", 1)
		process, _ := startGoProcess(c, "hung")
		ps := openPhoenix(t, g)
		require.NoError(t, g.Connect(harness.Context(t), "hung@127.0.0.1"))
		require.NoError(t, ps.Wait(harness.Context(t)))
		harness.Connect(t, g, b)
		harness.Eventually(t, "the Go node knows both", func() bool {
			require.NoError(t, ps.Broadcast(harness.Context(t), "room:42", gen.Atom("hello")))
			return b.Eval(t, "gonode_test:recorded(room)") != "[]"
		})

		resume := harness.Suspend(t, process)
		defer resume()
		more := strings.Repeat("more than a socket holds ", 2<<20)
		require.NoError(t, g.Send(t.Context(), gen.ProcessID{Name: "nobody", Node: "hung@127.0.0.1"}, more))
		for j := range count {
			ctx, cancel := context.WithCancel(t.Context())
			sent := make(chan error)
			go func() { sent <- ps.Broadcast(ctx, "room:42", []int{1, j + 1}) }() // exits when ctx is canceled below
			harness.EvalWithin(t, b, fmt.Sprintf("[1,%d]", j+1), "lists:last(gonode_test:recorded(room))")
			cancel()
			require.ErrorIs(t, <-sent, context.Canceled, "it waits for the node that reads nothing")
		}
	})
}
