package phoenix

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/util/blocking"
	"gonode/node"
	"gonode/node/nodetest"
)

func TestWaitingWorkersDelayNoOthers(t *testing.T) {
	workers := []gen.PID{{ID: 0}, {ID: 1}, {ID: 2}, {ID: 3}}
	for slow := 1; slow < 1<<len(workers); slow++ { // a bit for each worker
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			var prompt atomic.Int32
			err := fanOut(waiting(t), workers, func(ctx context.Context, worker gen.PID) error {
				if time.Since(begin) == 0 {
					prompt.Add(1)
				}
				if slow&(1<<worker.ID) == 0 {
					return nil
				}
				blocking.Begin(ctx)
				<-ctx.Done()
				return ctx.Err()
			})
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.EqualValues(t, len(workers), prompt.Load())
		})
	}
}

// A broadcast waits first for the hung node's default dispatcher, and later for room in its send queue.
func TestHungNodeDelaysNoBroadcastToOthers(t *testing.T) {
	for range 20 { // the nodes have no fixed order
		synctest.Test(t, func(t *testing.T) {
			n := nodetest.Start(t, func(c *node.Config) { c.SendLimit = 64 << 10 })
			ps := open(t, n).PubSub("MyApp.PubSub")
			var subscriptions []*Subscription
			peers := []*nodetest.Peer{nodetest.NewPeer(t, n), nodetest.NewPeer(t, n)}
			for _, peer := range peers {
				subscriptions = append(subscriptions, open(t, peer.Node).PubSub("MyApp.PubSub").Subscribe(t.Context(), "room"))
			}
			synctest.Wait()
			peers[0].Suspend()
			defer peers[0].Resume()

			for err := error(nil); err == nil; {
				began := time.Now()
				result := make(chan error)
				go func() { result <- ps.Broadcast(waiting(t), "room", strings.Repeat("x", 100_000)) }()
				_, err = subscriptions[1].Next(waiting(t))
				require.NoError(t, err)
				require.Zero(t, time.Since(began))
				err = <-result
				require.False(t, node.SafeToRetry(err), "the other node has received the broadcast")
			}
		})
	}
}

// The first event for a node waits until that node has reported whether it has channels.
func TestHungNodeDelaysNoEventToOthers(t *testing.T) {
	for range 20 { // the nodes have no fixed order
		synctest.Test(t, func(t *testing.T) {
			n := nodetest.Start(t)
			ps := open(t, n).PubSub("MyApp.PubSub")
			hung, healthy := nodetest.NewPeer(t, n), nodetest.NewPeer(t, n)
			open(t, hung.Node).PubSub("MyApp.PubSub").Subscribe(t.Context(), "room")
			sub := open(t, healthy.Node).PubSub("MyApp.PubSub").Subscribe(t.Context(), "room")
			synctest.Wait()
			hung.Suspend()
			defer hung.Resume()

			began := time.Now()
			result := make(chan error, 1)
			go func() { result <- ps.BroadcastEvent(waiting(t), "room", "moved", map[string]int{"x": 1}) }()
			_, err := sub.Next(waiting(t))
			require.NoError(t, err)
			require.Zero(t, time.Since(began))
			require.Error(t, <-result)
		})
	}
}

func TestBroadcastsStayInOrderWhenSendQueuesFillUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t, func(c *node.Config) { c.SendLimit = 64 << 10 })
		ps := open(t, n).PubSub("MyApp.PubSub")
		var subscriptions []*Subscription
		for range 3 {
			other := nodetest.Start(t)
			subscriptions = append(subscriptions, open(t, other).PubSub("MyApp.PubSub").Subscribe(t.Context(), "room"))
			require.NoError(t, n.Connect(t.Context(), other.Name()))
		}
		synctest.Wait()
		type message struct {
			Number  int
			Padding string
		}
		for i := range 40 {
			require.NoError(t, ps.Broadcast(t.Context(), "room", message{Number: i, Padding: strings.Repeat("x", i%3*100_000)}))
		}
		for _, s := range subscriptions {
			for i := range 40 {
				m, err := s.Next(waiting(t))
				require.NoError(t, err)
				var got message
				require.NoError(t, m.Decode(&got))
				require.Equal(t, i, got.Number)
			}
		}
	})
}

func TestBroadcastKeepsNilAndPIDs(t *testing.T) {
	n, peer := nodetest.Pair(t, func(c *node.Config) { c.NilAsUndefined = true })
	app := open(t, n)
	ps := app.PubSub("MyApp.PubSub")
	local := app.PubSub("Elixir.MyApp.PubSub").Subscribe(t.Context(), "room")
	remote := open(t, peer.Node).PubSub("MyApp.PubSub").Subscribe(t.Context(), "room")
	require.NoError(t, ps.Wait(waiting(t)))

	require.NoError(t, ps.Broadcast(t.Context(), "room", nil))
	requireNext(t, "nil", local, remote)
	require.NoError(t, ps.BroadcastEvent(t.Context(), "room", "left", struct{ User *int }{}))
	requireNext(t, "left #{user => nil}", local, remote)
	pid := n.Runtime().PID()
	require.NoError(t, ps.Broadcast(t.Context(), "room", etf.Tuple{nil, pid}))
	requireNext(t, "{nil,"+etf.Format(pid)+"}", local, remote)
}
