package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/etf"
	"gonode/events"
	"gonode/internal/testkit/freeport"
	"gonode/strategy"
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

func TestConnectAndDisconnectPublishEvents(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a, b := start(t, "a@127.0.0.1", port), start(t, "b@127.0.0.1", port)
	subA, subB := a.Events().Subscribe(t.Context()), b.Events().Subscribe(t.Context())

	require.NoError(t, a.Connect(testContext(t), "b@127.0.0.1"))
	require.NoError(t, a.Connect(testContext(t), "b@127.0.0.1"), "again")
	peers := a.Nodes()
	require.Len(t, peers, 1)
	require.Equal(t, "b@127.0.0.1", peers[0].Name)
	require.Equal(t, b.Creation(), peers[0].Creation)
	require.False(t, peers[0].Hidden)
	require.False(t, peers[0].Inbound)
	require.Equal(t, dist.Visible, peers[0].Flags)

	require.Equal(t, "b@127.0.0.1", next[events.NodeUp](t, subA).Node)
	up := next[events.NodeUp](t, subB)
	require.Equal(t, "a@127.0.0.1", up.Node)
	require.Equal(t, a.Creation(), up.Creation)
	require.True(t, b.Nodes()[0].Inbound)

	rtt, err := a.Ping(testContext(t), "b@127.0.0.1")
	require.NoError(t, err)
	require.Positive(t, rtt)

	require.True(t, a.Disconnect("b@127.0.0.1"))
	require.Equal(t, dist.ReasonDisconnect, next[events.NodeDown](t, subA).Reason)
	require.Equal(t, dist.ReasonConnectionClosed, next[events.NodeDown](t, subB).Reason)
	require.False(t, a.Disconnect("b@127.0.0.1"))
}

func TestNodesThatDialEachOtherOverTCPCanDisconnectAndRepeat(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, func(c *Config) { c.MeshInterval = -1 }) // keep the mesh from dialing
	sub := a.Events().Subscribe(t.Context())
	for round := range 100 {
		var dials sync.WaitGroup
		var errA, errB error
		dials.Go(func() { errA = a.Connect(testContext(t), b.Name()) })
		dials.Go(func() { errB = b.Connect(testContext(t), a.Name()) })
		dials.Wait()
		require.NoError(t, errA, "round %d", round)
		require.NoError(t, errB, "round %d", round)
		require.Equal(t, b.Name(), next[events.NodeUp](t, sub).Node)
		a.Disconnect(b.Name())
		require.Equal(t, dist.ReasonDisconnect, next[events.NodeDown](t, sub).Reason, "round %d", round)
		require.Eventually(t, func() bool { return len(b.Nodes()) == 0 }, patience, time.Millisecond)
		require.Empty(t, a.Nodes())
	}
}

func TestPeersSeeHiddenNodeAsHidden(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port, func(c *Config) { c.Hidden = true })
	b := start(t, "b@127.0.0.1", port)
	require.NoError(t, a.Connect(testContext(t), b.Name()))
	require.False(t, a.Nodes()[0].Hidden)
	require.True(t, next[events.NodeUp](t, b.Events().Subscribe(t.Context())).Hidden)
	require.True(t, b.Nodes()[0].Hidden)
}

func TestConnectErrorReportsFailedStage(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port)
	start(t, "other@127.0.0.1", port, func(c *Config) { c.Cookie = "another" })
	for name, test := range map[string]struct {
		peer  string
		stage Stage
		is    error
		text  string
	}{
		"no name":      {"nonsense", StageName, nil, "nonsense"},
		"itself":       {"a@127.0.0.1", StageName, nil, "itself"},
		"short name":   {"b@localhost", StageName, nil, "long"},
		"unknown":      {"nobody@127.0.0.1", StageAddress, epmd.ErrNotFound, "nobody"},
		"wrong cookie": {"other@127.0.0.1", StageHandshake, handshake.ErrCookie, "cookie"},
	} {
		t.Run(name, func(t *testing.T) {
			err := a.Connect(testContext(t), test.peer)
			ce, ok := errors.AsType[*ConnectError](err)
			require.True(t, ok, "%v", err)
			require.Equal(t, test.stage, ce.Stage)
			require.Equal(t, test.peer, ce.Node)
			require.ErrorContains(t, err, test.text)
			require.NotContains(t, err.Error(), "secret")
			if test.is != nil {
				require.ErrorIs(t, err, test.is)
			}
		})
	}
	require.Empty(t, a.Nodes())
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

func TestStartFailsIfNameIsTaken(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	start(t, "a@127.0.0.1", port)
	_, err := Start(t.Context(), Config{Name: "a@127.0.0.1", Cookie: "secret", EPMDPort: port})
	require.ErrorIs(t, err, epmd.ErrTaken)
}

// No message may be lost or reordered while the connection is being established.
func TestConcurrentSendersShareOneDial(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a, b := start(t, "a@127.0.0.1", port), start(t, "b@127.0.0.1", port)
	_, got := record(t, b, "sink")
	const actors, each = 100, 10
	for i := range actors {
		run(t, a, func(p *taskActor) error {
			for j := range each {
				if err := p.Send(gen.ProcessID{Name: "sink", Node: "b@127.0.0.1"}, etf.Tuple{int64(i), int64(j)}); err != nil {
					return err
				}
			}
			return nil
		})
	}
	nextOf := make(map[int64]int64)
	for range actors * each {
		m := receive(t, got).(etf.Tuple)
		from, j := m[0].(int64), m[1].(int64)
		require.Equal(t, nextOf[from], j, "in order")
		nextOf[from]++
	}
	require.EqualValues(t, 1, a.Past(b.Name()).Connects)
}

func TestActorCallsRemoteProcess(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a, b := start(t, "a@127.0.0.1", port), start(t, "b@127.0.0.1", port)
	pid, _ := record(t, b, "server")
	pid = externalPID(b, pid)
	result := run(t, a, func(p *taskActor) error {
		for _, to := range []any{gen.ProcessID{Name: "server", Node: "b@127.0.0.1"}, pid} {
			reply, err := p.Call(to, etf.Tuple{gen.Atom("q"), int64(1)})
			p.got <- fmt.Sprint(etf.Format(reply), " ", err)
		}
		_, err := p.Call(gen.ProcessID{Name: "nobody", Node: "b@127.0.0.1"}, gen.Atom("x"))
		p.got <- err
		_, err = p.Call(gen.ProcessID{Name: "server", Node: "gone@127.0.0.1"}, gen.Atom("x"))
		p.got <- err
		_, err = p.Call(pid, gen.Atom("crash"))
		p.got <- err
		return nil
	})
	require.Equal(t, "{echo,{q,1}} <nil>", receive(t, result))
	require.Equal(t, "{echo,{q,1}} <nil>", receive(t, result))
	require.ErrorIs(t, receive(t, result).(error), gen.ErrProcessUnknown)
	require.ErrorIs(t, receive(t, result).(error), gen.ErrNoConnection)
	require.ErrorContains(t, receive(t, result).(error), "crashed")
}

func TestActorMonitorsRemoteNode(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port)
	b, err := Start(t.Context(), Config{Name: "b@127.0.0.1", Cookie: "secret", EPMDPort: port})
	require.NoError(t, err)
	ready := make(chan error, 1)
	got := run(t, a, func(p *taskActor) error {
		if err := p.MonitorNode("nobody@127.0.0.1"); err != nil {
			return err
		}
		ready <- p.MonitorNode("b@127.0.0.1")
		return nil
	})
	require.NoError(t, receive(t, ready))
	require.Equal(t, gen.MessageDownNode{Name: "nobody@127.0.0.1"}, receive(t, got))
	require.NoError(t, a.Connect(testContext(t), "b@127.0.0.1"))
	require.NoError(t, shutdown(b))
	require.Equal(t, gen.MessageDownNode{Name: "b@127.0.0.1"}, receive(t, got))
}

func TestActorMonitorsRemoteProcess(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a, b := start(t, "a@127.0.0.1", port), start(t, "b@127.0.0.1", port)
	local, _ := record(t, b, "watched")
	pid := externalPID(b, local)
	ready := make(chan error, 2)
	got := run(t, a, func(p *taskActor) error {
		p.SetTrapExit(true)
		ready <- p.MonitorPID(pid)
		ready <- p.MonitorProcessID(gen.ProcessID{Name: "nobody", Node: "b@127.0.0.1"})
		return nil
	})
	require.NoError(t, receive(t, ready))
	require.NoError(t, receive(t, ready))
	require.ErrorIs(t, receive(t, got).(gen.MessageDownProcessID).Reason, gen.ErrProcessUnknown)
	require.NoError(t, b.Runtime().SendExit(local, &ExitReason{Term: etf.Tuple{gen.Atom("my"), gen.Atom("reason")}}))
	down := receive(t, got).(gen.MessageDownPID)
	require.Equal(t, pid, down.PID)
	require.Equal(t, "{my,reason}", down.Reason.Error())
}

func TestAnotherNodeTakesOverEmbeddedEPMD(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	first, err := Start(t.Context(), Config{Name: "a@127.0.0.1", Cookie: "secret", EPMDPort: port})
	require.NoError(t, err)
	start(t, "b@127.0.0.1", port)
	require.NoError(t, shutdown(first))
	c := start(t, "c@127.0.0.1", port)
	require.Eventually(t, func() bool { return c.Connect(testContext(t), "b@127.0.0.1") == nil }, patience, 50*time.Millisecond)
}

func TestConcurrentShutdownCallsStopTheNode(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a := start(t, "a@127.0.0.1", port)
	b := start(t, "b@127.0.0.1", port)
	require.NoError(t, a.Connect(testContext(t), b.Name()))
	sub := b.Events().Subscribe(t.Context())
	var once sync.WaitGroup
	for range 3 {
		once.Go(func() { require.NoError(t, shutdown(a)) })
	}
	once.Wait()
	require.Equal(t, a.Name(), next[events.NodeDown](t, sub).Node)
	<-a.Done()
	require.Error(t, a.Connect(testContext(t), b.Name()))
	require.False(t, a.Runtime().IsAlive())
}

func TestShutdownSucceedsIfContextExpiresAfterConnectionsClose(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	started := make(chan *Node, 1)
	slow := strategy.Func(func(running context.Context, _ chan<- strategy.Set) error {
		<-running.Done()
		<-(<-started).ctx.Done() // canceled once all connections are closed; Shutdown then waits for this function
		cancel()
		return nil
	})
	n := start(t, "a@127.0.0.1", freeport.Get(), func(cfg *Config) { cfg.Topologies = strategy.Sources(slow) })
	started <- n
	require.NoError(t, n.Shutdown(ctx))
	require.Error(t, ctx.Err())
}

func TestStartRejectsInvalidConfig(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("USERPROFILE", t.TempDir()) // on Windows
	t.Setenv("ERL_EPMD_PORT", "")
	for name, test := range map[string]struct {
		cfg  Config
		text string
	}{
		"name":         {Config{Name: "x"}, "name"},
		"cookie":       {Config{Cookie: "a☃"}, "255"},
		"listen":       {Config{Cookie: "c", Listen: "nonsense"}, "host:port"},
		"listen range": {Config{Cookie: "c", Listen: "127.0.0.1:9-5"}, "9-5"},
		"host":         {Config{Cookie: "c", Name: "a@no.such.host.invalid"}, "resolved"},
	} {
		t.Run(name, func(t *testing.T) {
			test.cfg.EPMD = epmd.None
			_, err := Start(t.Context(), test.cfg)
			require.ErrorContains(t, err, test.text)
		})
	}
	t.Setenv("ERL_EPMD_PORT", "x")
	_, err := Config{}.complete()
	require.ErrorContains(t, err, "ERL_EPMD_PORT")
}

func TestEmptyConfigUsesDefaultNameAndHomeCookie(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home) // on Windows
	require.NoError(t, os.WriteFile(filepath.Join(home, ".erlang.cookie"), []byte("fromhome\n"), 0o400))
	cfg, err := Config{}.complete()
	require.NoError(t, err)
	require.Equal(t, "fromhome", cfg.Cookie)
	require.Equal(t, DefaultName, cfg.Name)
}

func TestListenUsesFirstFreePortInRange(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	port := taken.Addr().(*net.TCPAddr).Port
	spec := fmt.Sprintf("127.0.0.1:%d-%d", port, port+20)
	n := start(t, "a@127.0.0.1", 0, func(c *Config) { c.EPMD = epmd.None; c.Listen = spec })
	require.Greater(t, n.Addr().(*net.TCPAddr).Port, port)
	require.GreaterOrEqual(t, n.Creation(), uint32(4))
	_, err = Start(t.Context(), Config{Name: "b@127.0.0.1", Cookie: "c", EPMD: epmd.None, Listen: fmt.Sprintf("127.0.0.1:%d", port)})
	require.ErrorContains(t, err, "no free port")
}

// By default, Ergo would print a banner and log lines.
func TestNodePrintsNothingToStdoutOrStderr(t *testing.T) {
	stdout, stderr := os.Stdout, os.Stderr
	t.Cleanup(func() { os.Stdout, os.Stderr = stdout, stderr })
	file, err := os.Create(filepath.Join(t.TempDir(), "printed"))
	require.NoError(t, err)
	defer file.Close()
	os.Stdout, os.Stderr = file, file
	port := freeport.Get()
	a, err := Start(t.Context(), Config{Name: "a@127.0.0.1", Cookie: "secret", EPMDPort: port})
	require.NoError(t, err)
	b := start(t, "b@127.0.0.1", port)
	require.NoError(t, b.Connect(testContext(t), a.Name()))
	run(t, a, func(p *taskActor) error { return p.Send(gen.ProcessID{Name: "x", Node: "b@127.0.0.1"}, gen.Atom("x")) })
	require.NoError(t, shutdown(a))
	printed, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	require.Empty(t, string(printed))
}

// waitingHandler is a log handler that blocks when it receives a particular message.
type waitingHandler struct {
	slog.Handler
	message string
	reached chan<- struct{} // buffered, so that sending never blocks
	proceed <-chan struct{}
}

func (h waitingHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h waitingHandler) Handle(_ context.Context, r slog.Record) error {
	if r.Message == h.message {
		h.reached <- struct{}{}
		<-h.proceed
	}
	return nil
}

// Node.Nodes includes a peer from its NodeUp event until its NodeDown event. A new subscriber therefore receives a NodeUp
// for each of those peers before Synced.
func TestNodeListIsConsistentWithEvents(t *testing.T) {
	t.Parallel()
	for message, listed := range map[string]struct{ before, after int }{
		"node up":   {0, 1}, // each message is logged just before its event is published
		"node down": {1, 0},
	} {
		t.Run(message, func(t *testing.T) {
			port := freeport.Get()
			reached := make(chan struct{}, 10)
			proceed := make(chan struct{})
			a := start(t, "a@127.0.0.1", port, func(cfg *Config) {
				cfg.Logger = slog.New(waitingHandler{slog.DiscardHandler, message, reached, proceed})
			})
			b := start(t, "b@127.0.0.1", port)
			letGo := sync.OnceFunc(func() { close(proceed) })
			t.Cleanup(letGo)
			members := func() int { return next[events.Synced](t, a.Events().Subscribe(t.Context())).Members }

			require.NoError(t, b.Connect(testContext(t), a.Name()))
			if message == "node down" {
				require.True(t, b.Disconnect(a.Name()))
			}
			<-reached
			require.Len(t, a.Nodes(), listed.before)
			require.Equal(t, listed.before, members())
			letGo()
			require.Eventually(t, func() bool { return len(a.Nodes()) == listed.after }, patience, time.Millisecond)
			require.Equal(t, listed.after, members())
		})
	}
}

func TestMessagesMayArriveWhileMailboxStarts(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	var opening atomic.Value
	opening.Store(gen.Atom("box0"))
	var sender sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	sender.Go(func() {
		for ctx.Err() == nil {
			_ = n.Send(ctx, opening.Load(), gen.Atom("hello"))
		}
	})
	for i := range 20 {
		name := fmt.Sprintf("box%d", i)
		opening.Store(gen.Atom(name))
		box, err := n.Mailbox(name)
		require.NoError(t, err)
		nextMessage(t, box)
		box.Close()
	}
	cancel()
	sender.Wait()
}
