package node

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

// slowValue is a value whose MarshalETF method closes begun, and then blocks until proceed is closed.
type slowValue struct{ begun, proceed chan struct{} }

func (e slowValue) MarshalETF() (any, error) {
	close(e.begun)
	<-e.proceed
	return gen.Atom("done"), nil
}

// fixedReplyActor sends the same reply to every call.
type fixedReplyActor struct {
	act.Actor
	reply any
}

func (a *fixedReplyActor) HandleCall(gen.PID, gen.Ref, any) (any, error) { return a.reply, nil }

func TestDrainWaitsForReplyBeingEncoded(t *testing.T) {
	t.Parallel()
	for kind, serve := range map[string]func(n *Node, reply any) error{
		"mailbox": func(n *Node, reply any) error {
			box := mailbox(t, n, "box")
			go func() { // exits after replying
				if m, err := box.Receive(testContext(t)); err == nil {
					_ = m.Body.(*Request).Reply(reply)
				}
			}()
			return nil
		},
		"actor": func(n *Node, reply any) error {
			_, err := n.Runtime().SpawnRegister("box", func() gen.ProcessBehavior { return &fixedReplyActor{reply: reply} }, gen.ProcessOptions{})
			return err
		},
		"service": func(n *Node, reply any) error {
			return Serve(n, "box", func(context.Context, any) (any, error) { return reply, nil })
		},
	} {
		t.Run(kind, func(t *testing.T) {
			a, b := twoNodes(t)
			e := slowValue{make(chan struct{}), make(chan struct{})}
			require.NoError(t, serve(a, e))
			result := make(chan error, 1)
			go func() { result <- b.Call(testContext(t), gen.ProcessID{Name: "box", Node: a.name}, 1, nil) }()
			receive(t, e.begun)
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			defer cancel()
			require.ErrorIs(t, a.Drain(ctx), context.DeadlineExceeded)
			close(e.proceed)
			require.NoError(t, a.Drain(testContext(t)))
			require.NoError(t, receive(t, result))
		})
	}
}

// If Drain times out while a reply is pending, the caller must not get noproc, which would mean that the call had no
// effect.
func TestInterruptedReplyIsReportedAsShutdown(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	box := mailbox(t, a, "box")
	result := make(chan error, 1)
	go func() { result <- b.Call(testContext(t), gen.ProcessID{Name: "box", Node: a.name}, 1, nil) }()
	m := nextMessage(t, box)
	e := slowValue{make(chan struct{}), make(chan struct{})}
	replied := make(chan error, 1)
	go func() { replied <- m.Body.(*Request).Reply(e) }()
	receive(t, e.begun)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, a.Drain(ctx), context.Canceled)
	box.CloseWith(gen.TerminateReasonShutdown)
	require.ErrorIs(t, receive(t, result), gen.TerminateReasonShutdown)
	close(e.proceed)
	require.NoError(t, receive(t, replied))
}

func TestDrainFinishesRunningCallsAndRejectsNewOnes(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	started, release := make(chan struct{}, 2), make(chan struct{})
	work := func(context.Context, int) (int, error) {
		started <- struct{}{}
		<-release
		return 1, nil
	}
	require.NoError(t, Serve(a, "worker", work))
	require.NoError(t, a.Export("m", "work", work))
	to := gen.ProcessID{Name: "worker", Node: a.name}
	results := make(chan error, 2)
	var one, two int
	go func() { results <- b.Call(testContext(t), to, 1, etf.OK(&one)) }()
	go func() { results <- b.RPC(testContext(t), a.Name(), "m", "work", &two, 1) }()
	receive(t, started)
	receive(t, started)

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, a.Drain(ctx), context.DeadlineExceeded)
	require.ErrorIs(t, a.Ready(), errDraining)
	require.ErrorIs(t, b.Call(testContext(t), to, 1, nil), gen.ErrProcessUnknown)
	require.ErrorIs(t, b.RPC(testContext(t), a.Name(), "m", "work", nil, 1), gen.ErrNoConnection)
	require.Error(t, Serve(a, "late", work))
	_, err := b.Ping(testContext(t), a.Name())
	require.NoError(t, err)

	drained := make(chan error, 1)
	go func() { drained <- a.Drain(testContext(t)) }()
	close(release)
	require.NoError(t, receive(t, results))
	require.NoError(t, receive(t, results))
	require.Equal(t, []int{1, 1}, []int{one, two})
	require.NoError(t, receive(t, drained))
}

// The caller has already received noproc from its monitor, so the call must not run, even though the service starts
// before the request arrives.
func TestCallThatFailedWithNoprocNeverRuns(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	x, to := mailbox(t, b, ""), gen.ProcessID{Name: "worker", Node: a.name}
	ref, err := x.Monitor(testContext(t), to)
	require.NoError(t, err)
	m := nextMessage(t, x)
	require.ErrorIs(t, m.Body.(Down).Reason, gen.ErrProcessUnknown)
	ran := make(chan any, 2)
	require.NoError(t, Serve(a, "worker", func(_ context.Context, n int) (any, error) { ran <- n; return nil, nil }))
	require.NoError(t, x.Send(testContext(t), to, etf.Tuple{gen.Atom("$gen_call"), etf.Tuple{x.PID(), ref}, 1}))
	require.NoError(t, x.Call(testContext(t), to, 2, nil))
	require.Equal(t, 2, receive(t, ran))
}

// An interrupted call may have had an effect, so its caller must not get noproc, which means that the call never ran.
func TestInterruptedCallIsReportedAsShutdown(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	started := make(chan struct{})
	require.NoError(t, Serve(a, "worker", func(ctx context.Context, _ any) (any, error) {
		close(started)
		<-ctx.Done()
		return nil, ctx.Err()
	}))
	result := make(chan error, 1)
	go func() { result <- b.Call(testContext(t), gen.ProcessID{Name: "worker", Node: a.name}, 1, nil) }()
	receive(t, started)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, a.Drain(ctx), context.Canceled)
	pid, err := a.Whereis(testContext(t), a.Name(), "worker")
	require.NoError(t, err)
	require.NoError(t, a.Exit(gen.PID{}, pid, gen.TerminateReasonShutdown))
	require.ErrorIs(t, receive(t, result), gen.TerminateReasonShutdown)
}

func TestDrainWaitsForPartlyReceivedRequest(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port)
	address, proceed := pausingProxy(t, a.Addr().String())
	defer proceed()
	b := start(t, "b@127.0.0.1", port, func(cfg *Config) {
		cfg.Resolve = func(context.Context, string) (string, error) { return address, nil }
	})
	require.NoError(t, Serve(a, "length", func(_ context.Context, text string) (int, error) { return len(text), nil }))
	var length int
	result := make(chan error, 1)
	go func() {
		result <- b.Call(testContext(t), gen.ProcessID{Name: "length", Node: a.name}, strings.Repeat("x", 1<<20), etf.OK(&length))
	}()
	require.Eventually(t, a.processes.Drainer.MayReceive, patience, time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, a.Drain(ctx), context.DeadlineExceeded)
	proceed()
	require.NoError(t, receive(t, result))
	require.Equal(t, 1<<20, length)
	require.NoError(t, a.Drain(testContext(t)))
}

// pausingProxy forwards a connection to a node. After 100,000 bytes, it pauses until proceed is called.
func pausingProxy(t *testing.T, node string) (address string, proceed func()) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	stopped := make(chan struct{})
	var copying sync.WaitGroup
	copying.Go(func() {
		in, err := ln.Accept()
		if err != nil {
			return
		}
		defer in.Close()
		out, err := net.Dial("tcp", node)
		if err != nil {
			return
		}
		copying.Go(func() { io.Copy(in, out); in.Close() })
		io.CopyN(out, in, 100_000)
		<-stopped
		io.Copy(out, in)
		out.Close()
	})
	t.Cleanup(func() {
		ln.Close()
		copying.Wait() // the nodes have closed their connections by now, so this doesn't hang
	})
	return ln.Addr().String(), sync.OnceFunc(func() { close(stopped) })
}

// The caller gets a DOWN message instead of a reply.
func TestCallAfterDrainDoesNotRun(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	ran := make(chan struct{}, 1)
	require.NoError(t, Serve(a, "worker", func(context.Context, any) (any, error) { ran <- struct{}{}; return nil, nil }))
	x, to := mailbox(t, b, ""), gen.ProcessID{Name: "worker", Node: a.name}
	ref, err := x.Monitor(testContext(t), to)
	require.NoError(t, err)
	roundTrip(t, b, a)
	require.NoError(t, a.Drain(testContext(t)))
	require.NoError(t, x.Send(testContext(t), to, etf.Tuple{gen.Atom("$gen_call"), etf.Tuple{x.PID(), ref}, 1}))
	roundTrip(t, b, a)
	require.NoError(t, a.Shutdown(testContext(t)))
	m := nextMessage(t, x)
	require.Equal(t, ref, m.Body.(Down).Ref)
	require.Empty(t, ran)
}
