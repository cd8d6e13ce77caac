package integration

import (
	"context"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/beam"
	"gonode/integration/needs"
	"gonode/node"
	"gonode/strategy"
	strategyepmd "gonode/strategy/epmd"
)

// TestKilledNode shows that everybody who watches a node learns at once that it was killed, and that it is found again
// when it is back. At once means by the closed connection: the tick time is 60 seconds, which is longer than the test
// waits.
func TestKilledNode(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		a, b := c.beam("a"), c.beam("b")
		g := c.goNode("go", func(cfg *node.Config) {
			cfg.Topologies = strategy.Sources(&strategyepmd.Strategy{Nodes: []string{a.Name(), b.Name()}})
		})
		require.NoError(t, g.Discovery().WaitMembers(waiting(t), 2))

		w := watchEvents(t, g)
		messages := inActor(t, g, func(self *actor) {
			assert.NoError(t, self.MonitorNode(atom(a.Name())))
			_, err := self.Call(atom("cluster_events"), atom("subscribe"))
			assert.NoError(t, err)
		})
		eval(t, b, "ok", "gonode_test:subscriber(events, {cluster_events, 'go@127.0.0.1'})")
		pidBefore := fetch(t, g, a, "gonode_test:recorder(sink)").(gen.PID)

		a.Kill()
		eventually(t, "a Go subscriber gets nodedown", func() bool { return len(w.downs(a.Name())) == 1 })
		require.Equal(t, atom("connection_closed"), w.downs(a.Name())[0].Reason)
		require.ElementsMatch(t,
			[]any{gen.MessageDownNode{Name: atom(a.Name())}, etf.Tuple{atom("nodedown"), atom(a.Name())}},
			[]any{receive(t, messages), receive(t, messages)},
			"an actor gets one message for its monitor and one for its subscription")
		evalWithin(t, b, "[{nodedown,'a@127.0.0.1'}]", "gonode_test:recorded(events)")

		a = c.beam("a")
		eventually(t, "a Go subscriber gets nodeup", func() bool { return w.ups(a.Name()) == 2 })
		evalWithin(t, b, "[{nodedown,'a@127.0.0.1'},{nodeup,'a@127.0.0.1'}]", "gonode_test:recorded(events)")

		pidAfter := fetch(t, g, a, "gonode_test:recorder(sink)").(gen.PID)
		require.NoError(t, g.Runtime().Send(pidBefore, atom("lost")))
		require.NoError(t, g.Runtime().Send(pidAfter, atom("found")))
		eval(t, a, "[found]", "gonode_test:await(sink, 1, 30000)")
		requireQuiet(t, a)
	})
}

// TestHangingNode shows that a node that hangs counts as gone after the tick time, while nodes that just have nothing
// to say stay connected.
func TestHangingNode(t *testing.T) {
	needs.Long(t)
	eachRelease(t, func(t *testing.T, c *cluster) {
		const tickTime = 4 * time.Second
		ticks := func(o *beam.Options) { o.Args = append(o.Args, "-kernel", "net_ticktime", "4") }
		hanging, idle := c.beam("hanging", ticks), c.beam("idle", ticks)
		visible := c.goNode("visible", func(cfg *node.Config) { cfg.TickTime, cfg.MeshInterval = tickTime, -1 })
		hidden := c.goNode("hidden", func(cfg *node.Config) { cfg.TickTime, cfg.Hidden = tickTime, true })
		connect(t, visible, hanging, idle)
		connect(t, hidden, idle)
		visibleEvents, hiddenEvents := watchEvents(t, visible), watchEvents(t, hidden)

		require.NoError(t, hanging.Stop())
		eventually(t, "nodedown comes", func() bool { return len(visibleEvents.downs(hanging.Name())) == 1 })
		require.Equal(t, atom("net_tick_timeout"), visibleEvents.downs(hanging.Name())[0].Reason)

		time.Sleep(tickTime / 4) // the precision of the tick time
		require.Empty(t, visibleEvents.downs(idle.Name()))
		require.Empty(t, hiddenEvents.downs(idle.Name()))
		requireQuiet(t, idle)
	})
}

// TestShutdown shows that nothing is left of a Go node after Shutdown: no socket, no name in epmd and no member of the
// cluster. TestMain looks for goroutines.
func TestShutdown(t *testing.T) {
	eachReleaseAlone(t, func(t *testing.T, c *cluster) {
		b := c.beam("b")
		before := openSockets()
		for range 3 {
			g, err := c.tryGoNode("go")
			require.NoError(t, err)
			connect(t, g, b)
			shutdown(t, g)
			evalWithin(t, b, "[]", "nodes(connected)")
		}
		eventually(t, "all sockets are closed", func() bool { return openSockets() <= before })
		eventually(t, "the name is free", func() bool { return registered(t, c) == "b" })
	})
}

// TestShutdownBesideHangingPeer shows that Shutdown ends with its context even if an actor waits to send to a node that
// hangs.
func TestShutdownBesideHangingPeer(t *testing.T) {
	oneRelease(t, func(t *testing.T, c *cluster) {
		b, g := c.beam("b"), c.goNode("go")
		connect(t, g, b)
		require.NoError(t, b.Stop())
		sending := make(chan struct{})
		spawn(t, g, "", &actor{
			init: func(self *actor) { assert.NoError(t, self.Send(self.PID(), "begin")) },
			message: func(self *actor, _ any) error {
				nobody := gen.ProcessID{Name: "nobody", Node: atom(b.Name())}
				for first := true; self.Send(nobody, make([]byte, 64<<10)) == nil; first = false {
					if first {
						close(sending)
					}
				}
				return nil
			},
		})
		<-sending
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		ended := make(chan any, 1)
		go func() { ended <- g.Shutdown(ctx) }() // ends with ctx
		require.Equal(t, context.DeadlineExceeded, receive(t, ended))
	})
}
