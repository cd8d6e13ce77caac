package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// nowhere is a process on a node that doesn't exist.
var nowhere = etf.ProcessID{Name: "work", Node: "nowhere@127.0.0.1"}

// serveWork offers f as the service work and as the function work:run/1. It returns the service's address.
func serveWork(t *testing.T, n *node.Node, f func(context.Context, any) (any, error)) etf.ProcessID {
	t.Helper()
	require.NoError(t, node.Serve(n, "work", f))
	require.NoError(t, n.Export("work", "run", f))
	return etf.ProcessID{Name: "work", Node: etf.Atom(n.Name())}
}

// request makes a request with a body to the service or the function of serveWork. Messages ignore reply.
type request func(ctx context.Context, to etf.ProcessID, body, reply any) error

// calls returns the ways in which n can make a call.
func calls(t *testing.T, n *node.Node) map[string]request {
	box, err := n.Mailbox("")
	require.NoError(t, err)
	return map[string]request{
		"Call": func(ctx context.Context, to etf.ProcessID, body, reply any) error {
			return n.Call(ctx, to, body, reply)
		},
		"Mailbox.Call": func(ctx context.Context, to etf.ProcessID, body, reply any) error {
			return box.Call(ctx, to, body, reply)
		},
		"RPC": func(ctx context.Context, to etf.ProcessID, body, reply any) error {
			return n.RPC(ctx, string(to.Node), "work", "run", reply, body)
		},
	}
}

// requests returns the ways in which n can make a call or send a message.
func requests(t *testing.T, n *node.Node) map[string]request {
	box, err := n.Mailbox("")
	require.NoError(t, err)
	all := calls(t, n)
	for name, send := range map[string]func(context.Context, any, any) error{
		"Send": n.Send, "Cast": n.Cast, "Mailbox.Send": box.Send, "Mailbox.Cast": box.Cast,
	} {
		all[name] = func(ctx context.Context, to etf.ProcessID, body, _ any) error { return send(ctx, to, body) }
	}
	return all
}

func forASecond(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	t.Cleanup(cancel)
	return ctx
}

func TestUnsentRequestsAreSafeToRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		var runs atomic.Int64
		work := serveWork(t, peer.Node, func(context.Context, any) (any, error) { return runs.Add(1), nil })
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		isSafe := func(name string, err, want error) {
			t.Helper()
			require.True(t, node.SafeToRetry(err), "%s: %v", name, err)
			if want != nil {
				require.ErrorIs(t, err, want, name)
			}
		}
		all := requests(t, n)
		for name, send := range all {
			isSafe(name, send(canceled, work, 1, nil), context.Canceled)
			isSafe(name, send(t.Context(), work, make(chan int), nil), nil)
			isSafe(name, send(t.Context(), etf.ProcessID{Name: "work", Node: "no host"}, 1, nil), nil)
		}
		for name, call := range calls(t, n) {
			isSafe(name, call(node.NoConnect(t.Context()), nowhere, 1, nil), node.ErrNoConnection)
			isSafe(name, call(t.Context(), work, 1, "not a pointer"), nil)
			err := call(t.Context(), nowhere, 1, nil)
			isSafe(name, err, nil)
			require.ErrorAs(t, err, new(*node.ConnectError))
		}
		isSafe("no address", n.Call(t.Context(), 7, 1, nil), nil)
		isSafe("protected", n.Call(t.Context(), etf.ProcessID{Name: "pg", Node: work.Node}, 1, nil), node.ErrNotAllowed)

		peer.Disconnect()
		peer.Reconnect()
		n.Disconnect(peer.Name())
		peer.Suspend()
		for name, call := range calls(t, n) {
			isSafe(name+" while dialing", call(forASecond(t), work, 1, nil), context.DeadlineExceeded)
		}
		peer.Resume()

		require.NoError(t, n.Shutdown(t.Context()))
		for name, send := range all {
			isSafe(name+" after Shutdown", send(t.Context(), work, 1, nil), nil)
		}
		synctest.Wait()
		require.Zero(t, runs.Load())
	})
}

func TestRequestThatWaitsForFullSendQueueIsSafeToRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		var runs atomic.Int64
		work := serveWork(t, peer.Node, func(context.Context, any) (any, error) { return runs.Add(1), nil })
		peer.Suspend()
		for n.Send(forASecond(t), etf.ProcessID{Name: "sink", Node: work.Node}, strings.Repeat("x", 10_000)) == nil {
		}
		for name, send := range requests(t, n) {
			err := send(forASecond(t), work, strings.Repeat("x", 10_000), nil)
			require.ErrorIs(t, err, context.DeadlineExceeded, name)
			require.True(t, node.SafeToRetry(err), name)
		}
		peer.Resume()
		require.NoError(t, n.Call(t.Context(), work, 1, nil))
		synctest.Wait()
		require.EqualValues(t, 1, runs.Load())
	})
}

func TestRPCThatDrainingNodeRefusesIsSafeToRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		serveWork(t, peer.Node, func(context.Context, any) (any, error) { panic("it has run") })
		require.NoError(t, peer.Node.Drain(t.Context()))
		err := n.RPC(t.Context(), peer.Name(), "work", "run", nil, 1)
		require.ErrorIs(t, err, node.ErrNoConnection)
		require.True(t, node.SafeToRetry(err))
	})
}

// failingReply fails to decode, with the error that it returns.
type failingReply func() error

func (f *failingReply) UnmarshalETF(any) error { return (*f)() }

func TestCallsThatHaveRunAreNotSafeToRetry(t *testing.T) {
	// A middleware that retries whatever is safe must not repeat a function, whether it wraps the caller or the function.
	retrying := func(ctx context.Context, _ *node.CallInfo, next func(context.Context) error) error {
		if err := next(ctx); !node.SafeToRetry(err) {
			return err
		}
		return next(ctx)
	}
	for _, middleware := range [][]node.Middleware{nil, {retrying}} {
		synctest.Test(t, func(t *testing.T) {
			configure := func(c *node.Config) { c.Middleware = middleware }
			n, other := nodetest.Start(t, configure), nodetest.Start(t, configure)
			unsent := func() error { return other.Call(t.Context(), nowhere, 1, nil) }
			var runs atomic.Int64
			outcomes := map[string]func(ctx context.Context) error{
				"nested call":  func(context.Context) error { return unsent() },
				"wrapped":      func(context.Context) error { return fmt.Errorf("charge: %w", unsent()) },
				"nested panic": func(context.Context) error { panic(unsent()) },
				"noproc":       func(context.Context) error { return &node.ExitReason{Term: etf.Atom("noproc")} },
				"noconnection": func(context.Context) error { return &node.ExitReason{Term: etf.Atom("noconnection")} },
				"overloaded":   func(context.Context) error { return &etf.Error{Reason: etf.Atom("overloaded")} },
				"timeout":      func(context.Context) error { time.Sleep(2 * time.Second); return nil },
				"decoding":     func(context.Context) error { return nil },
			}
			f := func(ctx context.Context, outcome any) (any, error) {
				runs.Add(1)
				return 1, outcomes[string(outcome.([]byte))](ctx)
			}
			for _, work := range []etf.ProcessID{serveWork(t, n, f), serveWork(t, other, f)} {
				for name, call := range calls(t, n) {
					for outcome := range outcomes {
						err := call(forASecond(t), work, outcome, etf.OK(new(failingReply(unsent))))
						require.Error(t, err, "%s, %s", name, outcome)
						require.False(t, node.SafeToRetry(err), "%s, %s: %v", name, outcome, err)
						require.EqualValues(t, 1, runs.Swap(0), "%s, %s", name, outcome)
					}
				}
			}
			time.Sleep(2 * time.Second) // for the functions that have timed out
		})
	}
}

func TestCallWhoseConnectionIsLostIsNotSafeToRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, other := nodetest.Start(t), nodetest.Start(t)
		work := serveWork(t, other, func(context.Context, any) (any, error) { return other.Disconnect(n.Name()), nil })
		for name, call := range calls(t, n) {
			err := call(t.Context(), work, 1, nil)
			require.ErrorIs(t, err, node.ErrNoConnection, name)
			require.False(t, node.SafeToRetry(err), name)
			synctest.Wait()
		}
	})
}

func TestSafeToRetryCoversAllThatMiddlewareHasSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type next = func(context.Context) error
		var behavior func(context.Context, next) error
		n := nodetest.Start(t, func(c *node.Config) {
			c.Middleware = []node.Middleware{func(ctx context.Context, call *node.CallInfo, next next) error {
				if call.Name == "spare" {
					return next(ctx)
				}
				return behavior(ctx, next)
			}}
		})
		other := nodetest.Start(t)
		fail := func(context.Context, any) (any, error) { return nil, errors.New("declined") }
		work, spare := serveWork(t, other, fail), etf.ProcessID{Name: "spare", Node: etf.Atom(other.Name())}
		require.NoError(t, node.Serve(other, "spare", fail))
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		refusal := errors.New("refused")

		for name, tc := range map[string]struct {
			behavior func(context.Context, next) error
			isSafe   bool
		}{
			"refuses":         {func(context.Context, next) error { return refusal }, true},
			"never sends":     {func(_ context.Context, next next) error { next(canceled); return next(canceled) }, true},
			"hides the cause": {func(_ context.Context, next next) error { next(canceled); return refusal }, true},
			"retries in vain": {func(ctx context.Context, next next) error { next(ctx); return next(canceled) }, false},
			"retries":         {func(ctx context.Context, next next) error { err := next(canceled); next(ctx); return err }, false},
			"drops the context": {func(_ context.Context, next next) error {
				next(t.Context())
				return next(canceled)
			}, false},
			"fails afterwards": {func(ctx context.Context, next next) error {
				next(ctx)
				return n.Send(canceled, spare, 1)
			}, false},
			"falls back": {func(ctx context.Context, next next) error {
				err := next(canceled)
				n.Call(ctx, spare, 1, nil)
				return err
			}, false},
			"casts instead": {func(ctx context.Context, _ next) error { n.Cast(ctx, spare, 1); return refusal }, false},
			"redirects without the context": {func(context.Context, next) error {
				return fmt.Errorf("redirect: %w", n.Call(t.Context(), spare, 1, etf.OK(nil)))
			}, false},
		} {
			behavior = tc.behavior
			for kind, call := range calls(t, n) {
				err := call(t.Context(), work, 1, etf.OK(nil))
				require.Error(t, err, "%s: %s", kind, name)
				require.Equal(t, tc.isSafe, node.SafeToRetry(err), "%s: %s", kind, name)
			}
		}
	})
}
