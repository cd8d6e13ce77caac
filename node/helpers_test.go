package node

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/events"
	"gonode/internal/testkit/freeport"
)

// These tests connect Go nodes to each other. The integration directory has similar tests with Erlang nodes.

const patience = 2 * time.Minute

// start starts a node and shuts it down at the end of the test.
func start(t *testing.T, name string, epmdPort int, change ...func(*Config)) *Node {
	t.Helper()
	cfg := Config{Name: name, Cookie: "secret", EPMDPort: epmdPort, Logger: slog.New(slog.DiscardHandler)}
	for _, c := range change {
		c(&cfg)
	}
	n, err := Start(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, shutdown(n)) })
	return n
}

func shutdown(n *Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return n.Shutdown(ctx)
}

func testContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// next returns the next event of type E.
func next[E events.Event](t *testing.T, sub *events.Subscription) E {
	t.Helper()
	for {
		ev, err := sub.Next(testContext(t))
		require.NoError(t, err)
		if e, ok := ev.(E); ok {
			return e
		}
	}
}

// recorder is an actor that forwards its messages to a channel.
type recorder struct {
	act.Actor
	got chan any
}

func (r *recorder) HandleMessage(_ gen.PID, message any) error {
	r.got <- message
	return nil
}

func (r *recorder) HandleCall(_ gen.PID, _ gen.Ref, request any) (any, error) {
	if request == gen.Atom("crash") {
		return nil, errors.New("crashed")
	}
	return etf.Tuple{gen.Atom("echo"), request}, nil
}

// record starts a recorder and registers it under name.
func record(t *testing.T, n *Node, name gen.Atom) (gen.PID, <-chan any) {
	t.Helper()
	got := make(chan any, 1000)
	pid, err := n.Runtime().SpawnRegister(name, func() gen.ProcessBehavior { return &recorder{got: got} }, gen.ProcessOptions{})
	require.NoError(t, err)
	return pid, got
}

// taskActor is an actor that runs a function and then forwards its messages to a channel.
type taskActor struct {
	act.Actor
	do  func(*taskActor) error
	got chan any
}

type begin struct{}

func (a *taskActor) Init(...any) error { return a.Send(a.PID(), begin{}) }

func (a *taskActor) HandleMessage(_ gen.PID, message any) error {
	if _, ok := message.(begin); ok {
		return a.do(a)
	}
	a.got <- message
	return nil
}

// run runs do in a new actor and returns the messages that the actor receives afterwards.
func run(t *testing.T, n *Node, do func(*taskActor) error) <-chan any {
	t.Helper()
	got := make(chan any, 1000)
	_, err := n.Runtime().Spawn(func() gen.ProcessBehavior { return &taskActor{do: do, got: got} }, gen.ProcessOptions{})
	require.NoError(t, err)
	return got
}

func receive[T any](t *testing.T, from <-chan T) T {
	t.Helper()
	select {
	case v := <-from:
		return v
	case <-testContext(t).Done():
		var zero T
		require.FailNow(t, "nothing came")
		return zero
	}
}

func twoNodes(t *testing.T, change ...func(*Config)) (a, b *Node) {
	t.Helper()
	port := freeport.Get()
	return start(t, "a@127.0.0.1", port, change...), start(t, "b@127.0.0.1", port, change...)
}

func mailbox(t *testing.T, n *Node, name string) *Mailbox {
	t.Helper()
	m, err := n.Mailbox(name)
	require.NoError(t, err)
	t.Cleanup(m.Close)
	return m
}

// nextMessage waits for the next message of a mailbox.
func nextMessage(t *testing.T, box *Mailbox) Message {
	t.Helper()
	m, err := box.Receive(testContext(t))
	require.NoError(t, err)
	return m
}

// externalPID returns the pid of a process on n as other nodes see it.
func externalPID(n *Node, pid gen.PID) gen.PID {
	pid.Creation = int64(n.Creation())
	return pid
}

// pidSeenBy returns the pid of a mailbox as node n sees it.
func pidSeenBy(n *Node, m *Mailbox) gen.PID {
	if m.node == n {
		return m.PID()
	}
	return externalPID(m.node, m.PID())
}

// roundTrip pings node b from node a. When it returns, b has handled all of a's earlier signals.
func roundTrip(t *testing.T, a, b *Node) {
	t.Helper()
	if a != b {
		_, err := a.Ping(testContext(t), b.Name())
		require.NoError(t, err)
	}
}

// inActor runs f in a callback of a new actor, which then stays alive.
func inActor(t *testing.T, n *Node, f func(a *responder) error) {
	t.Helper()
	pid := spawn(t, n, respondWith(func(a *responder, _ gen.PID, _ gen.Ref) (any, error) {
		assert.NoError(t, f(a))
		return gen.Atom("ok"), nil
	}))
	require.NoError(t, n.Call(testContext(t), pid, gen.Atom("run"), nil))
}
