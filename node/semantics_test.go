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

func TestClosedMailboxHasFreedItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		for range 100 {
			box, err := n.Mailbox("importer")
			require.NoError(t, err)
			box.CloseWith(nil)
			_, err = n.Whereis(t.Context(), n.Name(), "importer")
			require.ErrorIs(t, err, gen.ErrProcessUnknown)
			box.Close()
			_, err = box.Receive(t.Context())
			require.ErrorIs(t, err, gen.TerminateReasonNormal)
		}
	})
}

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

func TestShutdownDeliversCastToNodeThatIsBeingDialed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		script, shop := nodetest.Start(t), nodetest.Start(t)
		audit, err := shop.Mailbox("audit")
		require.NoError(t, err)
		require.NoError(t, script.Cast(t.Context(), gen.ProcessID{Name: "audit", Node: gen.Atom(shop.Name())}, gen.Atom("done")))
		require.NoError(t, script.Shutdown(t.Context()))
		m, err := audit.Receive(t.Context())
		require.NoError(t, err)
		require.Equal(t, gen.Atom("done"), m.Body)
	})
}

func TestShutdownWaitsOnlyForDialsWithMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		frozen := nodetest.NewPeer(t, nodetest.Start(t))
		frozen.Suspend()
		server := gen.ProcessID{Name: "audit", Node: gen.Atom(frozen.Name())}
		shutdownTime := func(n *node.Node, limit time.Duration) time.Duration {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			begin := time.Now()
			require.NoError(t, n.Shutdown(ctx))
			return time.Since(begin).Truncate(100 * time.Millisecond)
		}

		watcher := nodetest.Start(t)
		box, err := watcher.Mailbox("")
		require.NoError(t, err)
		_, err = box.Monitor(t.Context(), server)
		require.NoError(t, err)
		require.Zero(t, shutdownTime(watcher, time.Minute))

		for limit, want := range map[time.Duration]time.Duration{time.Minute: 3 * time.Second, 2 * time.Second: time.Second} {
			sender := nodetest.Start(t)
			require.NoError(t, sender.Cast(t.Context(), server, 1))
			require.Equal(t, want, shutdownTime(sender, limit))
		}
	})
}

func TestDialTakesNoTimeFromTerminate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		frozen := nodetest.NewPeer(t, nodetest.Start(t))
		frozen.Suspend()
		server := gen.ProcessID{Name: "audit", Node: gen.Atom(frozen.Name())}
		n := nodetest.Start(t)
		var saved atomic.Bool
		startSaver(t, n, func(*saver) {
			time.Sleep(3 * time.Second)
			saved.Store(true)
		})
		require.NoError(t, n.Cast(t.Context(), server, 1))
		// The shutdown waits for this function, so its call must not wait for the dial.
		require.NoError(t, n.Export("app", "ask", func() error { return n.Call(context.Background(), server, 1, nil) }))
		go n.RPC(t.Context(), n.Name(), "app", "ask", nil) // exits during the shutdown
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		require.NoError(t, n.Shutdown(ctx))
		require.True(t, saved.Load())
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

// lazyResult needs the context of its function while it is encoded.
type lazyResult struct{ err func() error }

func (r lazyResult) MarshalETF() (any, error) { return gen.Atom("loaded"), r.err() }

func TestRexEncodesTheResultBeforeItCancelsTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		require.NoError(t, n.Export("app", "load", func(ctx context.Context) lazyResult { return lazyResult{ctx.Err} }))
		request := etf.Tuple{etf.Atom("call"), etf.Atom("app"), etf.Atom("load"), etf.List{}, etf.Atom("user")}
		peer.Call("rex", request).Returns(etf.Atom("loaded"))
	})
}

// storedTerm decodes itself from the result of term_to_binary.
type storedTerm struct{ Term any }

func (s *storedTerm) UnmarshalETF(term any) error { return etf.Unmarshal(term.([]byte), &s.Term) }

func TestDecodingErrorOfUserCodeKeepsTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		require.NoError(t, n.Export("session", "read", func(stored []byte) error { return etf.Unmarshal(stored, new(any)) }))
		require.NoError(t, n.Export("session", "take", func(storedTerm) {}))
		require.NoError(t, node.ServeMethods(n, "session", node.Methods{"take(stored)": func(storedTerm) {}}))
		synctest.Wait()
		before := n.Nodes()[0].ConnectionID

		truncated := []byte{131, 104}
		require.Contains(t, peer.RPC("session", "read", truncated).String(), "error")
		require.Contains(t, peer.RPC("session", "take", truncated).String(), "badarg")
		require.Contains(t, peer.Call("session", etf.Tuple{etf.Atom("take"), truncated}).String(), "badarg")
		require.Equal(t, before, n.Nodes()[0].ConnectionID)
	})
}

func TestStoppingTheRuntimeFromUserCodeDoesNotStall(t *testing.T) {
	const service = gen.Atom("app")
	nothing := func(context.Context, int) (int, error) { return 0, nil }
	for name, stop := range map[string]func(*testing.T) *node.Node{
		"Serve": func(t *testing.T) *node.Node {
			n := nodetest.Start(t)
			require.NoError(t, node.Serve(n, "app", func(context.Context, int) (int, error) { n.Runtime().Stop(); return 0, nil }))
			require.NoError(t, n.Call(t.Context(), service, 1, etf.OK(nil)))
			return n
		},
		"OnMessage": func(t *testing.T) *node.Node {
			n := nodetest.Start(t)
			require.NoError(t, node.Serve(n, "app", nothing, node.OnMessage(func(context.Context, int) { n.Runtime().Stop() })))
			require.NoError(t, n.Cast(t.Context(), service, 1))
			return n
		},
		"middleware": func(t *testing.T) *node.Node {
			var n *node.Node
			stop := func(ctx context.Context, _ *node.CallInfo, next func(context.Context) error) error {
				n.Runtime().Stop()
				return next(ctx)
			}
			n, peer := nodetest.Pair(t, func(c *node.Config) { c.Middleware = []node.Middleware{stop} })
			require.NoError(t, n.Export("app", "one", func() int { return 1 }))
			peer.RPC("app", "one").Returns(1)
			return n
		},
		"function that a middleware runs in a goroutine": func(t *testing.T) *node.Node {
			detach := func(ctx context.Context, _ *node.CallInfo, next func(context.Context) error) error {
				result := make(chan error)
				go func() { result <- next(ctx) }() // exits when the function returns
				return <-result
			}
			n, peer := nodetest.Pair(t, func(c *node.Config) { c.Middleware = []node.Middleware{detach} })
			require.NoError(t, n.Export("app", "quit", func() { n.Runtime().Stop() }))
			peer.RPC("app", "quit")
			return n
		},
		"OnDrain": func(t *testing.T) *node.Node {
			n := nodetest.Start(t)
			n.OnDrain(n.Runtime().Stop)
			require.NoError(t, n.Shutdown(t.Context()))
			return n
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begin := time.Now()
				<-stop(t).Done()
				require.Less(t, time.Since(begin), time.Second)
			})
		})
	}
}
