package node_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// A local caller makes its next call while the worker is still returning from the reply.
func TestIdleServiceWithoutQueueAcceptsEveryCall(t *testing.T) {
	for _, workers := range []int{1, 2} {
		n := nodetest.Start(t)
		require.NoError(t, node.ServeMethods(n, "printer", node.Methods{"print": func() {}}, node.Workers(workers), node.Queue(0)))
		for range 5000 {
			require.NoError(t, n.Call(t.Context(), gen.Atom("printer"), gen.Atom("print"), etf.OK(nil)))
		}
	}
}

func TestGetStateShowsTheBacklogOfOtherSenders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		require.NoError(t, node.ServeMethods(n, "log", node.Methods{"write": func() { time.Sleep(time.Second) }}))
		for range 3 {
			peer.Cast("log", etf.Atom("write"))
		}
		synctest.Wait()

		operator, err := peer.Node.Mailbox("")
		require.NoError(t, err)
		request := etf.Tuple{gen.Atom("system"), etf.Tuple{operator.PID(), gen.Atom("tag")}, gen.Atom("get_state")}
		require.NoError(t, operator.Send(t.Context(), gen.ProcessID{Name: "log", Node: gen.Atom(n.Name())}, request))
		reply, err := operator.Receive(t.Context())
		require.NoError(t, err)
		require.Contains(t, etf.Format(reply.Body), `<<"messages">> => <<"2">>`)
	})
}

func TestStopWaitsForCastsUnlessOneFunctionStalls(t *testing.T) {
	const feed = gen.Atom("feed")
	for _, tt := range []struct {
		name    string
		workers int
		call    gen.Atom
		casts   []gen.Atom
		written int32
		takes   time.Duration
	}{
		{"slow casts", 100, "", []gen.Atom{"write", "write", "write"}, 3, 1800 * time.Millisecond},
		{"casts that call the service", 100, "", []gen.Atom{"relay", "relay"}, 2, 1200 * time.Millisecond},
		{"endless cast", 100, "", []gen.Atom{"write", "follow"}, 1, 1600 * time.Millisecond},
		{"endless call", 1, "follow", []gen.Atom{"write"}, 1, 600 * time.Millisecond},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := nodetest.Start(t)
				var written atomic.Int32
				require.NoError(t, node.ServeMethods(n, "feed", node.Methods{
					"write":  func() { time.Sleep(600 * time.Millisecond); written.Add(1) },
					"relay":  func(ctx context.Context) error { return n.Call(ctx, feed, gen.Atom("write"), nil) },
					"follow": func(ctx context.Context) { <-ctx.Done() },
				}, node.Workers(tt.workers)))
				if tt.call != "" {
					go n.Call(t.Context(), feed, tt.call, nil) // exits when the service stops
					synctest.Wait()
				}
				for _, cast := range tt.casts {
					require.NoError(t, n.Cast(t.Context(), feed, cast))
				}
				operator, err := n.Mailbox("")
				require.NoError(t, err)
				_, err = operator.Monitor(t.Context(), feed)
				require.NoError(t, err)
				synctest.Wait()

				begin := time.Now()
				terminate := etf.Tuple{gen.Atom("terminate"), gen.Atom("normal")}
				require.NoError(t, operator.Send(t.Context(), feed, etf.Tuple{gen.Atom("system"), etf.Tuple{operator.PID(), 1}, terminate}))
				for range 2 { // the reply and the exit
					_, err = operator.Receive(t.Context())
					require.NoError(t, err)
				}
				require.Equal(t, tt.takes, time.Since(begin))
				require.Equal(t, tt.written, written.Load())
			})
		})
	}
}
