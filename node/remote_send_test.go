package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

// nodeWithSilentPeers returns a node whose peers accept connections but never respond, so that all signals to them stay
// queued.
func nodeWithSilentPeers(t *testing.T) *Node {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	return start(t, "a@127.0.0.1", freeport.Get(), func(c *Config) {
		c.Resolve = func(context.Context, string) (string, error) { return ln.Addr().String(), nil }
		c.SetupTime = time.Hour
	})
}

func TestSignalsQueuedWhileDialingAreCounted(t *testing.T) {
	t.Parallel()
	a := nodeWithSilentPeers(t)
	for range 3 {
		require.NoError(t, a.Send(testContext(t), gen.ProcessID{Name: "x", Node: "b@127.0.0.1"}, gen.Atom("hello")))
	}
	require.Equal(t, 3, a.Stats().Waiting)
	require.Eventually(t, func() bool { return a.Stats().Dials == 1 }, patience, time.Millisecond)
}

// Only the first dropped message is logged. Logging resumes once the peer has been connected again.
func TestMessagesToUnreachableNodeAreCountedAndLogged(t *testing.T) {
	t.Parallel()
	var log syncLog
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port, func(c *Config) {
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		c.MeshInterval = -1
	})
	send := func() {
		require.NoError(t, a.Send(testContext(t), gen.ProcessID{Name: "orders", Node: "b@127.0.0.1"}, gen.Atom("hello")))
	}
	lose := func(total uint64) {
		send()
		require.Eventually(t, func() bool { return a.Stats().Lost["b@127.0.0.1"] == total }, patience, time.Millisecond)
	}
	logs := func(times int) { // waits, because the log line is written after the counter is updated
		require.Eventually(t, func() bool { return log.count("dropped messages") >= times }, patience, time.Millisecond)
		require.Equal(t, times, log.count("dropped messages"))
	}
	lose(1)
	lose(2)
	lose(3)
	logs(1)

	b := start(t, "b@127.0.0.1", port)
	require.NoError(t, a.Connect(testContext(t), b.Name()))
	send()
	conn := a.peers.Conn(b.name)
	require.NoError(t, b.Shutdown(testContext(t)))
	<-conn.Gone()
	lose(4)
	logs(2)
	require.Equal(t, 2, log.count("peer=b@127.0.0.1 error="))
}

// barrierValue is a value whose encoding blocks until all such values are being encoded.
type barrierValue struct{ all *sync.WaitGroup }

func (m barrierValue) MarshalETF() (any, error) {
	m.all.Done()
	m.all.Wait()
	return make([]byte, 1<<20), nil
}

func TestSendLimitHoldsForConcurrentSenders(t *testing.T) {
	t.Parallel()
	a := nodeWithSilentPeers(t)
	ctx, cancel := context.WithCancel(t.Context())
	var encoding, senders sync.WaitGroup
	encoding.Add(10)
	for range 10 {
		// Ignore the error: the calls that exceed the limit block until ctx is canceled, and then fail.
		senders.Go(func() { _ = a.Send(ctx, gen.ProcessID{Name: "x", Node: "b@127.0.0.1"}, barrierValue{&encoding}) })
	}
	encoding.Wait()
	require.Eventually(t, func() bool { return a.Stats().Waiting > 0 }, patience, time.Millisecond)
	cancel()
	senders.Wait()
	require.Equal(t, 1, a.Stats().Waiting)
}

// Reusing the buffer must be safe even while the peer is being dialed.
func TestSenderMayReuseItsBuffer(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	box := mailbox(t, b, "box")
	for range 2 { // the first round sends while dialing, and the second over the established connection
		buffer := []byte("first")
		require.NoError(t, a.Send(testContext(t), gen.ProcessID{Name: "box", Node: b.name}, buffer))
		copy(buffer, "XXXXX")
		m := nextMessage(t, box)
		require.Equal(t, []byte("first"), m.Body)
	}
	buffer := []byte("first")
	require.NoError(t, b.Send(testContext(t), gen.Atom("box"), buffer))
	copy(buffer, "XXXXX")
	m := nextMessage(t, box)
	require.Equal(t, []byte("first"), m.Body)
}

func TestSendWithCanceledContextSendsNothing(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	box := mailbox(t, b, "box")
	to := gen.ProcessID{Name: "box", Node: b.name}
	require.NoError(t, a.Connect(testContext(t), b.Name()))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, a.Send(ctx, to, gen.Atom("late")), context.Canceled)
	require.NoError(t, a.Send(testContext(t), to, gen.Atom("in time")))
	m := nextMessage(t, box)
	require.Equal(t, gen.Atom("in time"), m.Body)
}

func TestMailboxReceivesSameTermsFromLocalAndRemoteSenders(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	box := mailbox(t, a, "box")
	to := gen.ProcessID{Name: "box", Node: a.name}
	type point struct{ X int }
	for _, c := range []struct{ sent, want any }{
		{5, int64(5)},
		{"text", []byte("text")},
		{point{1}, etf.Map{{Key: gen.Atom("x"), Value: int64(1)}}},
		{true, gen.Atom("true")},
	} {
		senders := map[string]func() error{
			"another node":  func() error { return b.Send(testContext(t), to, c.sent) },
			"the same node": func() error { return a.Send(testContext(t), to, c.sent) },
			"an actor": func() error {
				run(t, a, func(x *taskActor) error { return x.Send(gen.Atom("box"), c.sent) })
				return nil
			},
		}
		for from, send := range senders {
			require.NoError(t, send())
			m := nextMessage(t, box)
			require.Equal(t, c.want, m.Body, "from %s", from)
		}
		for _, n := range []*Node{a, b} {
			ctx, cancel := context.WithCancel(testContext(t))
			go n.Call(ctx, to, c.sent, nil) // exits when ctx is canceled
			m := nextMessage(t, box)
			require.Equal(t, c.want, m.Body.(*Request).Body)
			cancel()
		}
	}
	require.ErrorContains(t, a.Send(testContext(t), to, make(chan int)), "chan int")
}

// pausingLog is a log handler that pauses a node after a connection is established, but before the node's processes can use
// it.
type pausingLog struct {
	slog.Handler
	connected, proceed chan struct{}
}

func (*pausingLog) Enabled(context.Context, slog.Level) bool { return true }

func (l *pausingLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "node up" {
		close(l.connected)
		<-l.proceed
	}
	return nil
}

func TestCallsAndMonitorsWaitForPendingConnection(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port)
	log := &pausingLog{slog.DiscardHandler, make(chan struct{}), make(chan struct{})}
	b := start(t, "b@127.0.0.1", port, func(c *Config) { c.Logger = slog.New(log) })
	require.NoError(t, Serve(a, "echo", func(_ context.Context, n int) (int, error) { return n, nil }))
	to := gen.ProcessID{Name: "echo", Node: a.name}
	box := mailbox(t, b, "")

	results := make(chan error, 20)
	go func() { results <- b.Connect(testContext(t), a.Name()) }()
	receive(t, log.connected)
	proceed := sync.OnceFunc(func() { close(log.proceed) })
	defer proceed()
	for range 10 {
		go func() { results <- b.Call(testContext(t), to, 1, nil) }()
	}
	go func() {
		ref, err := box.Monitor(testContext(t), to)
		if err == nil && !box.Demonitor(ref) {
			err = errors.New("the monitor has ended")
		}
		results <- err
	}()
	select {
	case err := <-results:
		require.Fail(t, "not waited for the connection", "%v", err)
	case <-time.After(100 * time.Millisecond): // as expected, they are all still waiting
	}
	proceed()
	for range 12 {
		require.NoError(t, receive(t, results))
	}
}

// Messages to a process that doesn't exist are counted separately from messages that are dropped because a mailbox is full.
func TestUndeliveredMessagesAreCounted(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a, b := start(t, "a@127.0.0.1", port), start(t, "b@127.0.0.1", port)
	stuck := make(chan any)
	_, err := b.Runtime().SpawnRegister("slow", func() gen.ProcessBehavior { return &recorder{got: stuck} },
		gen.ProcessOptions{MailboxSize: 5})
	require.NoError(t, err)
	run(t, a, func(p *taskActor) error {
		for range 20 {
			if err := p.Send(gen.ProcessID{Name: "slow", Node: "b@127.0.0.1"}, gen.Atom("x")); err != nil {
				return err
			}
		}
		return p.Send(gen.ProcessID{Name: "nobody", Node: "b@127.0.0.1"}, gen.Atom("x"))
	})
	require.Eventually(t, func() bool { return b.Stats().Undelivered == 1 }, patience, time.Millisecond)
	lost := b.Stats().MailboxFull
	require.NotZero(t, lost)
	for range 20 - lost {
		receive(t, stuck)
	}
}
