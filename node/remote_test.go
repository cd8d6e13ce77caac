package node

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

func TestCanceledCallIsRemovedOnBothNodes(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, func(c *Config) { c.MeshInterval = -1 }) // disable the mesh, whose calls would be counted
	y := mailbox(t, b, "y")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	called := make(chan error, 1)
	go func() { called <- a.Call(ctx, gen.ProcessID{Name: "y", Node: "b@127.0.0.1"}, gen.Atom("late"), nil) }()
	m := nextMessage(t, y)
	cancel()
	require.ErrorIs(t, receive(t, called), context.Canceled)
	require.Eventually(t, func() bool { return len(b.peers.Conn(a.name).Theirs.All()) == 0 }, patience, time.Millisecond)
	require.Error(t, m.Body.(*Request).Reply(1))
	require.Empty(t, a.peers.Conn(b.name).Ours.All())
}

func TestCallFailsIfDestinationIsMissingOrInvalid(t *testing.T) {
	t.Parallel()
	a, _ := twoNodes(t)
	for _, to := range []any{
		gen.ProcessID{Name: "nobody", Node: "b@127.0.0.1"}, gen.ProcessID{Name: "nobody", Node: "a@127.0.0.1"},
	} {
		require.ErrorIs(t, a.Call(testContext(t), to, 1, nil), gen.ErrProcessUnknown)
	}
	err := a.Call(testContext(t), gen.ProcessID{Name: "x", Node: "nowhere@127.0.0.1"}, 1, nil)
	_, ok := errors.AsType[*ConnectError](err)
	require.True(t, ok, "%v", err)
	require.ErrorContains(t, err, "x on nowhere@127.0.0.1")
	require.Error(t, a.Call(testContext(t), 17, 1, nil), "not an address")
}

func TestWhereisFindsRegisteredProcess(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	pid, _ := record(t, b, "here")
	found, err := a.Whereis(testContext(t), b.Name(), "here")
	require.NoError(t, err)
	require.Equal(t, externalPID(b, pid), found)
	for _, n := range []*Node{a, b} {
		_, err = n.Whereis(testContext(t), b.Name(), "not_here")
		require.ErrorIs(t, err, gen.ErrProcessUnknown)
	}
}

func TestSendAndCastReachActorByPIDOrName(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	pid, got := record(t, b, "sink")
	pid = externalPID(b, pid)
	for _, to := range []any{pid, gen.ProcessID{Name: "sink", Node: "b@127.0.0.1"}} {
		require.NoError(t, a.Send(testContext(t), to, gen.Atom("sent")))
		require.Equal(t, gen.Atom("sent"), receive(t, got))
		require.NoError(t, a.Cast(testContext(t), to, gen.Atom("cast")))
		require.Equal(t, gen.Atom("cast"), receive(t, got))
	}
	require.NoError(t, b.Send(testContext(t), gen.Atom("sink"), 1))
	require.Equal(t, 1, receive(t, got))
	require.NoError(t, a.Send(testContext(t), gen.ProcessID{Name: "nobody", Node: "nowhere@127.0.0.1"}, 1))
	require.Error(t, a.Send(testContext(t), "sink", 1))
	require.Error(t, a.Send(testContext(t), pid, make(chan int)), "not a term")
}

func TestUnencodableReplyIsReportedToCaller(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	y := mailbox(t, b, "y2")
	served := make(chan error, 1)
	go func() { // exits after replying
		m, err := y.Receive(testContext(t))
		if err == nil {
			err = m.Body.(*Request).Reply(math.Inf(1))
		}
		served <- err
	}()
	var answer etf.Tuple
	require.NoError(t, a.Call(testContext(t), gen.ProcessID{Name: "y2", Node: gen.Atom(b.Name())}, 1, &answer))
	require.Equal(t, gen.Atom("error"), answer[0])
	require.Error(t, <-served)
	require.NoError(t, b.Export("m", "wide", func() gen.Atom { return gen.Atom("\xff") }))
	require.ErrorContains(t, a.RPC(testContext(t), b.Name(), "m", "wide", nil), "UTF-8")
}

func TestPendingCallsAreRemovedWhenCalleeExits(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	y := mailbox(t, b, "y")
	failed := make(chan error, 1)
	go func() { failed <- a.Call(testContext(t), gen.ProcessID{Name: "y", Node: gen.Atom(b.Name())}, 1, nil) }() // exits when y is closed
	nextMessage(t, y)
	y.CloseWith(&ExitReason{Term: gen.Atom("oops")})
	require.ErrorContains(t, <-failed, "oops")
	roundTrip(t, a, b)
	require.Eventually(t, func() bool { return len(b.peers.Conn(a.name).Theirs.All()) == 0 }, patience, time.Millisecond)
}

func TestLocalCallsBehaveLikeRemoteCalls(t *testing.T) {
	n := start(t, "here@127.0.0.1", freeport.Get())
	x, y := mailbox(t, n, "x"), mailbox(t, n, "y")
	to := gen.ProcessID{Name: "y", Node: gen.Atom(n.Name())}

	t.Run("answer", func(t *testing.T) {
		go func() { // exits after replying
			if m, err := y.Receive(testContext(t)); err == nil {
				_ = y.Send(t.Context(), m.From, m.From)
				r := m.Body.(*Request)
				_ = r.Reply(etf.Tuple{gen.Atom("you_said"), r.Body})
			}
		}()
		var answer etf.Tuple
		require.NoError(t, x.Call(testContext(t), y.PID(), gen.Atom("hi"), &answer))
		require.Equal(t, etf.Tuple{gen.Atom("you_said"), gen.Atom("hi")}, answer)
		m := nextMessage(t, x)
		require.Equal(t, x.PID(), m.Body, "a mailbox knows who calls it")
		require.Equal(t, y.PID(), m.From)
	})
	t.Run("canceled", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		called := make(chan error, 1)
		go func() { called <- n.Call(ctx, to, gen.Atom("late"), nil) }() // exits when ctx is canceled
		m, err := y.Receive(testContext(t))
		cancel()
		require.NoError(t, err)
		require.ErrorIs(t, <-called, context.Canceled)
		require.Error(t, m.Body.(*Request).Reply(1), "the caller has canceled the call")
		require.Empty(t, n.peers.Self().Ours.All())
	})
	t.Run("nobody", func(t *testing.T) {
		gone := mailbox(t, n, "")
		gone.Close()
		require.Eventually(t, func() bool {
			return errors.Is(n.Call(testContext(t), gone.PID(), 1, nil), gen.ErrProcessUnknown)
		}, patience, time.Millisecond)
		require.ErrorIs(t, n.Call(testContext(t), gen.Atom("nobody"), 1, nil), gen.ErrProcessUnknown)
		require.ErrorIs(t, n.Call(testContext(t), gen.Alias(n.processes.MakeRef()), 1, nil), gen.ErrUnsupported)
		require.ErrorIs(t, x.Call(testContext(t), x.PID(), 1, nil), gen.ErrNotAllowed)
	})
	t.Run("the process ends", func(t *testing.T) {
		reason := &ExitReason{Term: gen.Atom("boom")}
		go func() { // exits after receiving the request
			if _, err := y.Receive(testContext(t)); err == nil {
				y.CloseWith(reason)
			}
		}()
		err := n.Call(testContext(t), to, 1, nil)
		got, ok := errors.AsType[*ExitReason](err)
		require.True(t, ok, "%v", err)
		require.Equal(t, gen.Atom("boom"), got.Term)
	})
}

// Local code can still kill an event server, which is then restarted.
func TestOtherNodesCannotKillSystemProcesses(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	for _, name := range []gen.Atom{"net_kernel", "rex", "cluster_events", "Elixir.Cluster.Events"} {
		t.Run(string(name), func(t *testing.T) {
			pid, err := a.Whereis(testContext(t), b.Name(), string(name))
			require.NoError(t, err)
			linked := mailbox(t, a, "")
			require.NoError(t, linked.Link(testContext(t), pid))
			linked.CloseWith(&ExitReason{Term: gen.Atom("boom")})
			for _, reason := range []gen.Atom{"normal", "shutdown", "kill"} {
				require.NoError(t, a.Exit(a.ergo.PID(), pid, reason))
			}
			roundTrip(t, a, b)
			same, err := a.Whereis(testContext(t), b.Name(), string(name))
			require.NoError(t, err)
			require.Equal(t, pid, same)
			require.NoError(t, b.Health())

			own, err := b.Runtime().ProcessPID(name)
			if err != nil {
				return // this name belongs to the node itself, not to a process
			}
			require.NoError(t, b.Runtime().Kill(own))
			require.Eventually(t, func() bool {
				next, err := b.Runtime().ProcessPID(name)
				return err == nil && next != own && b.processes.IsServer(next) && b.Health() == nil
			}, patience, time.Millisecond)
		})
	}
	_, err := a.Ping(testContext(t), b.Name())
	require.NoError(t, err)
	subscriber := mailbox(t, a, "")
	require.NoError(t, subscriber.Send(testContext(t), gen.ProcessID{Name: "cluster_events", Node: gen.Atom(b.Name())},
		etf.Tuple{gen.Atom("subscribe"), subscriber.PID(), etf.List{gen.Atom("replay")}}))
	m := nextMessage(t, subscriber)
	require.Equal(t, etf.Tuple{gen.Atom("nodeup"), gen.Atom(a.Name())}, m.Body)

	require.NoError(t, b.Shutdown(testContext(t)))
	require.Error(t, b.Health())
}
