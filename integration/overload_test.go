package integration

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/integration/beam"
	"gonode/integration/needs"
	"gonode/node"
)

// The size of a flood: 62 MiB, far more than the buffers of sockets hold.
const (
	floodActors   = 10
	floodMessages = 1000
	floodSize     = 64 << 10
)

// flood is a number of actors that send to one process.
type flood struct {
	sent  atomic.Int64
	ended chan any // the error with which each actor ended, or nil
}

// startFlood returns when the actors have to wait.
func startFlood(t *testing.T, g *node.Node, to gen.ProcessID) *flood {
	t.Helper()
	f := &flood{ended: make(chan any, floodActors)}
	for range floodActors {
		pid := spawn(t, g, "", &actor{message: func(a *actor, _ any) error {
			for range floodMessages / floodActors {
				if err := a.Send(to, make([]byte, floodSize)); err != nil {
					f.ended <- err
					return nil
				}
				f.sent.Add(1)
			}
			f.ended <- nil
			return nil
		}})
		require.NoError(t, g.Runtime().Send(pid, "begin"))
	}
	eventually(t, "the limit of what may wait to be written is reached", func() bool { return g.Stats().Pending >= 1<<20 })
	return f
}

// requireResponsive requires that a Go node, which must have a server called echo, and an Erlang node answer each
// other.
func requireResponsive(t *testing.T, g *node.Node, b *beam.Node) {
	t.Helper()
	eval(t, b, "{echo,x}", "gen_server:call({echo, '%s'}, x, infinity)", g.Name())
	_, err := g.Ping(waiting(t), b.Name())
	require.NoError(t, err)
}

// TestStoppedPeer shows that processes which send to an Erlang node that doesn't read have to wait, so that memory
// doesn't fill up. Other nodes are served meanwhile, and nothing is lost when the Erlang node continues.
func TestStoppedPeer(t *testing.T) {
	needs.Long(t)
	eachRelease(t, func(t *testing.T, c *cluster) {
		stopped := c.beam("stopped")
		b := c.beam("b")
		g := c.goNode("go", quietly)
		connect(t, g, stopped, b)
		spawnServer(t, g, "echo")
		eval(t, stopped, "true", "register(sink, spawn(fun() -> receive never -> ok end end))")
		require.NoError(t, stopped.Stop())

		to := gen.ProcessID{Name: "sink", Node: atom(stopped.Name())}
		f := startFlood(t, g, to)
		defer stopped.Cont() // if the test fails, the Go node can still shut down
		other := gen.ProcessID{Name: "other", Node: to.Node}
		for name, send := range map[string]func(ctx context.Context) error{
			"Send": func(ctx context.Context) error { return g.Send(ctx, other, atom("x")) },
			"Cast": func(ctx context.Context) error { return g.Cast(ctx, other, atom("x")) },
			"Call": func(ctx context.Context) error { return g.Call(ctx, other, atom("x"), nil) },
			"RPC":  func(ctx context.Context) error { return g.RPC(ctx, stopped.Name(), "erlang", "node", nil) },
		} {
			// More than once, since the first ones may still find room.
			eventually(t, name+" waits until its deadline", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
				defer cancel()
				return errors.Is(send(ctx), context.DeadlineExceeded)
			})
			eventually(t, name+" waits until it is canceled", func() bool {
				ctx, cancel := context.WithCancel(t.Context())
				defer time.AfterFunc(10*time.Millisecond, cancel).Stop()
				return errors.Is(send(ctx), context.Canceled)
			})
		}
		requireResponsive(t, g, b)
		require.Less(t, g.Stats().Pending, 2*1<<20, "bytes that wait to be written")
		require.Less(t, f.sent.Load(), int64(floodMessages), "messages sent while the node is stopped")

		require.NoError(t, stopped.Cont())
		for range floodActors {
			require.Nil(t, receive(t, f.ended), "the actors can send the rest")
		}
		evalWithin(t, stopped, "{message_queue_len,1000}", "process_info(whereis(sink), message_queue_len)")
	})
}

// TestLostPeer shows that processes which wait to send to an Erlang node get an error if it stays silent for
// Config.TickTime.
func TestLostPeer(t *testing.T) {
	needs.Long(t)
	oneRelease(t, func(t *testing.T, c *cluster) {
		stopped := c.beam("stopped", func(o *beam.Options) { o.Args = append(o.Args, "-kernel", "net_ticktime", "4") })
		g := c.goNode("go", quietly, func(cfg *node.Config) { cfg.TickTime = 4 * time.Second })
		connect(t, g, stopped)
		require.NoError(t, stopped.Stop())
		f := startFlood(t, g, gen.ProcessID{Name: "sink", Node: atom(stopped.Name())})
		for range floodActors {
			err, _ := receive(t, f.ended).(error)
			require.ErrorIs(t, err, gen.ErrNoConnection)
		}
		eventually(t, "a missed tick is counted", func() bool { return g.Stats().Downs[dist.ReasonTickTimeout] == 1 })
	})
}

// TestEndlessBacklog shows that a connection is closed when too much data waits to be written. Senders are made to wait
// before that, but a process that ends can't wait: here 128 monitors report its reason, of 1 MiB, to a node that
// doesn't read.
func TestEndlessBacklog(t *testing.T) {
	needs.Long(t)
	oneRelease(t, func(t *testing.T, c *cluster) {
		stopped := c.beam("stopped")
		b := c.beam("b")
		g := c.goNode("go", quietly)
		connect(t, g, stopped, b)
		w := watchEvents(t, g)
		spawnServer(t, g, "echo")
		pid := spawn(t, g, "monitored", &actor{message: func(*actor, any) error {
			return &node.ExitReason{Term: strings.Repeat("x", 1<<20)}
		}})
		eval(t, stopped, "ok", `
			spawn(fun() -> [monitor(process, {monitored, 'go@127.0.0.1'}) || _ <- lists:seq(1, 128)], receive never -> ok end end), ok`)
		eval(t, stopped, "pong", "net_adm:ping('%s')", g.Name())
		require.NoError(t, stopped.Stop())

		require.NoError(t, g.Runtime().Send(pid, "end"))
		eventually(t, "the connection is closed", func() bool { return len(w.downs(stopped.Name())) == 1 })
		require.ErrorIs(t, w.downs(stopped.Name())[0].Err, dist.ErrOverload)
		eventually(t, "nothing waits any more", func() bool { return g.Stats().Pending == 0 })
		requireResponsive(t, g, b)
	})
}

// TestMuchQueued shows that a connection stays if more than 64 MiB wait for a node that reads: a message that has
// waited for the connection, which other signals follow, and results.
func TestMuchQueued(t *testing.T) {
	needs.Long(t)
	oneReleaseAlone(t, func(t *testing.T, c *cluster) {
		b, g := c.beam("b"), c.goNode("go")
		require.NoError(t, g.Export("image", "load", func() []byte { return make([]byte, 10_000_000) }))
		b.Eval(
			t,
			"register(sink, spawn(fun() -> receive {'$gen_cast', Data} -> receive {size, From} -> From ! byte_size(Data) end end end))",
		)
		require.NoError(t, g.Cast(waiting(t), gen.ProcessID{Name: "sink", Node: atom(b.Name())}, make([]byte, 100_000_000)))
		for range 20 {
			require.NoError(t, g.RPC(waiting(t), b.Name(), "erlang", "node", nil))
		}
		eval(t, b, "100000000", "sink ! {size, self()}, receive Size -> Size end")
		eval(t, b, "[10000000]", `Calls = [erpc:send_request('go@127.0.0.1', image, load, []) || _ <- lists:seq(1, 20)],
			lists:usort([byte_size(erpc:receive_response(Call)) || Call <- Calls])`)
		require.EqualValues(t, 1, g.Past(b.Name()).Connects)
		requireQuiet(t, b)
	})
}

// TestSlowActor shows that messages and exits to an actor whose mailbox has reached its limit are dropped and counted.
// Other actors are not affected.
func TestSlowActor(t *testing.T) {
	const (
		limit = 1000
		sent  = 20_000
	)
	eachRelease(t, func(t *testing.T, c *cluster) {
		b, g := c.beam("b"), c.goNode("go", quietly)
		spawnServer(t, g, "echo")
		var handled atomic.Int64
		blocked := make(chan struct{})
		unblock := sync.OnceFunc(func() { close(blocked) })
		t.Cleanup(unblock)
		spawn(t, g, "slow", &actor{
			init:    func(a *actor) { a.SetTrapExit(true) },
			message: func(*actor, any) error { <-blocked; handled.Add(1); return nil },
		}, gen.ProcessOptions{MailboxSize: limit})

		eval(t, b, "ok", `
			Pid = rpc:call('go@127.0.0.1', erlang, whereis, [slow]),
			[begin Pid ! {message, I}, exit(Pid, {exit, I}) end || I <- lists:seq(1, %d)], ok`, sent/2)
		requireResponsive(t, g, b)
		dropped := int64(g.Stats().MailboxFull)
		require.InDelta(
			t, sent-limit, dropped, 1, "as many are dropped as exceed the limit, or one less, which the actor is handling",
		)
		unblock()
		eventually(t, "the rest is handled", func() bool { return handled.Load() == sent-dropped })

		eval(t, b, "ok", "{slow, 'go@127.0.0.1'} ! again, ok")
		eventually(t, "there is room again", func() bool { return handled.Load() == sent-dropped+1 })
		require.Zero(t, g.Stats().Undelivered)
		requireQuiet(t, b)
	})
}
