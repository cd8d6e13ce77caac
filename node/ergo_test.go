package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/events"
	"gonode/internal/testkit/freeport"
)

// These tests check that Ergo actors and other Go code have the same view of the node. The tests in integration/protocol
// check each of Ergo's methods against an Erlang node.

// responder is an actor that handles calls with a function.
type responder struct {
	act.Actor
	handle func(a *responder, from gen.PID, ref gen.Ref) (any, error)
}

func (a *responder) HandleCall(from gen.PID, ref gen.Ref, _ any) (any, error) {
	return a.handle(a, from, ref)
}

func respondWith(handle func(a *responder, from gen.PID, ref gen.Ref) (any, error)) gen.ProcessFactory {
	return func() gen.ProcessBehavior { return &responder{handle: handle} }
}

func spawn(t *testing.T, n *Node, factory gen.ProcessFactory) gen.PID {
	t.Helper()
	pid, err := n.Runtime().Spawn(factory, gen.ProcessOptions{})
	require.NoError(t, err)
	return pid
}

// testApp is an application with the given members.
type testApp struct {
	members []gen.ApplicationMemberSpec
	node    gen.Node
}

func (a *testApp) Load(n gen.Node, _ ...any) (gen.ApplicationSpec, error) {
	a.node = n
	return gen.ApplicationSpec{Name: "app", Group: a.members}, nil
}

func (*testApp) Start(gen.ApplicationMode) {}
func (*testApp) Terminate(error)           {}

func TestActorNodeMethodReturnsRuntime(t *testing.T) {
	n := start(t, "a@127.0.0.1", freeport.Get())
	same := respondWith(func(a *responder, _ gen.PID, _ gen.Ref) (any, error) { return a.Node() == n.Runtime(), nil })
	app := &testApp{members: []gen.ApplicationMemberSpec{
		{Name: "member", Factory: func() gen.ProcessBehavior { return &supervisor{actor: same} }},
	}}
	name, err := n.Runtime().ApplicationLoad(app)
	require.NoError(t, err)
	require.NoError(t, n.Runtime().ApplicationStart(name, gen.ApplicationOptions{}))
	require.Same(t, n.Runtime(), app.node)

	for _, to := range []any{spawn(t, n, same), gen.Atom("order")} {
		var isSame bool
		require.NoError(t, n.Call(testContext(t), to, 1, &isSame))
		require.True(t, isSame, to)
	}

	// Ergo has a data race when it stops an application, so stop this one before the node shuts down.
	member, err := n.Runtime().ProcessPID("member")
	require.NoError(t, err)
	require.NoError(t, n.Runtime().SendExit(member, gen.TerminateReasonShutdown))
	require.Eventually(t, func() bool { return len(n.Runtime().ApplicationsRunning()) == 0 }, patience, time.Millisecond)
}

func TestFailedApplicationStopsItsMembers(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	mailbox(t, n, "taken")
	name, err := n.Runtime().ApplicationLoad(&testApp{members: []gen.ApplicationMemberSpec{
		{Name: "first", Factory: respondWith(nil)}, {Name: "taken", Factory: respondWith(nil)},
	}})
	require.NoError(t, err)
	require.ErrorIs(t, n.Runtime().ApplicationStart(name, gen.ApplicationOptions{}), gen.ErrTaken)
	require.Eventually(t, func() bool { _, err := n.Runtime().ProcessPID("first"); return err != nil }, patience, time.Millisecond)
}

// sourceLogger is an Ergo logger that forwards the source of each message that an actor logs.
type sourceLogger chan gen.MessageLogProcess

func (s sourceLogger) Log(m gen.MessageLog) {
	if source, ok := m.Source.(gen.MessageLogProcess); ok {
		s <- source
	}
}

func (sourceLogger) Terminate() {}

func TestErgoReportsActorsOwnTypeName(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	logged := make(sourceLogger, 1)
	require.NoError(t, n.Runtime().LoggerAdd("test", logged))
	pid := spawn(t, n, respondWith(func(a *responder, _ gen.PID, _ gen.Ref) (any, error) {
		a.Log().Info("called")
		own, err1 := a.Info()
		info, err2 := a.Node().ProcessInfo(a.PID())
		list, err3 := a.Node().ProcessListShortInfo(int(a.PID().ID), 1)
		return []string{own.Behavior, info.Behavior, list[0].Behavior}, errors.Join(err1, err2, err3)
	}))
	var names []string
	require.NoError(t, n.Call(testContext(t), pid, 1, &names))
	require.Equal(t, []string{"node.responder", "node.responder", "node.responder"}, names)
	require.Equal(t, "node.responder", receive(t, logged).Behavior)
}

func TestActorSeesTheRealPIDOfALocalCaller(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	box := mailbox(t, n, "")
	pid := spawn(t, n, respondWith(func(a *responder, from gen.PID, _ gen.Ref) (any, error) {
		return from, errors.Join(a.Send(from, 1), a.MonitorPID(from), a.Demonitor(from), a.Link(from), a.UnlinkPID(from))
	}))
	var caller gen.PID
	require.NoError(t, box.Call(testContext(t), pid, 1, &caller))
	require.Equal(t, box.PID(), caller)
	require.NoError(t, n.Call(testContext(t), pid, 1, &caller))
	require.Equal(t, n.Runtime().PID(), caller)
}

func TestReplyDoesNotOvertakeMessagesToALocalCaller(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	box := mailbox(t, n, "box")
	name := gen.ProcessID{Name: "box", Node: n.name}
	pid := spawn(t, n, respondWith(func(a *responder, from gen.PID, _ gen.Ref) (any, error) {
		return true, errors.Join(a.Send(from, 0), a.SendPID(from, 1), a.Send("box", 2), a.Send(name.Name, 3), a.SendProcessID(name, 4),
			a.SendWithPriority(from, 5, gen.MessagePriorityMax), a.SendImportant(from, 6), a.Node().Send(from, 7))
	}))
	noWait, cancel := context.WithCancel(t.Context())
	cancel()
	for range 200 {
		require.NoError(t, box.Call(testContext(t), pid, 1, nil))
		for i := range int64(8) {
			m, err := box.Receive(noWait)
			require.NoError(t, err)
			require.Equal(t, i, m.Body)
		}
	}
}

func TestActorRespondsToALocalCaller(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	failure := errors.New("no")
	for want, respond := range map[string]func(*responder, gen.PID, gen.Ref) error{
		"1":                func(a *responder, to gen.PID, ref gen.Ref) error { return a.SendResponse(to, ref, 1) },
		"2":                func(a *responder, to gen.PID, ref gen.Ref) error { return a.SendResponseImportant(to, ref, 2) },
		`{error,<<"no">>}`: func(a *responder, to gen.PID, ref gen.Ref) error { return a.SendResponseError(to, ref, failure) },
		`{error,gone}`: func(a *responder, to gen.PID, ref gen.Ref) error {
			return a.SendResponseErrorImportant(to, ref, &etf.Error{Reason: gen.Atom("gone")})
		},
	} {
		results := make(chan error, 2)
		pid := spawn(t, n, respondWith(func(a *responder, from gen.PID, ref gen.Ref) (any, error) {
			results <- respond(a, from, ref)
			results <- respond(a, from, ref)
			return nil, nil
		}))
		var reply any
		require.NoError(t, n.Call(testContext(t), pid, 1, &reply))
		require.Equal(t, want, etf.Format(reply))
		require.NoError(t, receive(t, results))
		require.Equal(t, gen.ErrResponseIgnored, receive(t, results))
	}
}

func TestActorsReceiveErgoSentinelErrors(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	target := externalPID(b, mailbox(t, b, "").PID())
	nobody := gen.ProcessID{Name: "nobody", Node: b.name}
	results := make(chan error, 4)
	got := run(t, a, func(p *taskActor) error {
		p.SetTrapExit(true)
		_, err := p.Call(nobody, 1)
		results <- err
		results <- p.SendImportant(nobody, 1)
		results <- p.SendImportant(gen.ProcessID{Name: "x", Node: "missing@127.0.0.1"}, 1)
		results <- errors.Join(p.MonitorPID(target), p.LinkPID(target), p.Monitor(nobody))
		return nil
	})
	for _, want := range []error{gen.ErrProcessUnknown, gen.ErrProcessUnknown, gen.ErrNoConnection} {
		require.Same(t, want, receive(t, results))
	}
	require.NoError(t, receive(t, results))
	require.Same(t, gen.ErrProcessUnknown, receive(t, got).(gen.MessageDownProcessID).Reason)

	require.True(t, a.Disconnect(b.Name()))
	require.Same(t, gen.ErrNoConnection, receive(t, got).(gen.MessageExitPID).Reason)
	require.Same(t, gen.ErrNoConnection, receive(t, got).(gen.MessageDownPID).Reason)
}

// eventRecorder is an actor that forwards the registrar's events to a channel.
type eventRecorder struct {
	act.Actor
	got chan any
}

func (r *eventRecorder) Init(...any) error {
	registrar, err := r.Node().Network().Registrar()
	if err != nil {
		return err
	}
	event, err := registrar.Event()
	if err == nil {
		_, err = r.MonitorEvent(event)
	}
	return err
}

func (r *eventRecorder) HandleEvent(event gen.MessageEvent) error {
	r.got <- event.Message
	return nil
}

func TestRegistrarReportsNodes(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	a, b, c := start(t, "a@127.0.0.1", port), start(t, "b@127.0.0.1", port), start(t, "c@127.0.0.1", port)
	require.NoError(t, a.Connect(testContext(t), b.Name()))
	got := make(chan any, 10)
	spawn(t, a, func() gen.ProcessBehavior { return &eventRecorder{got: got} })

	require.NoError(t, c.Connect(testContext(t), a.Name()))
	require.Equal(t, c.Name(), receive(t, got).(events.NodeUp).Node, "b was up before")
	registrar, err := a.Runtime().Network().Registrar()
	require.NoError(t, err)
	nodes, err := registrar.Nodes()
	require.NoError(t, err)
	require.Equal(t, []gen.Atom{b.name, c.name}, nodes)

	require.NoError(t, shutdown(b))
	require.Equal(t, b.Name(), receive(t, got).(events.NodeDown).Node)
}

func TestStoppingTheRuntimeShutsDownTheNode(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*testing.T, *Node){
		"Stop":      func(_ *testing.T, n *Node) { n.Runtime().Stop() },
		"StopForce": func(_ *testing.T, n *Node) { n.Runtime().StopForce() },
		"in an actor": func(t *testing.T, n *Node) {
			run(t, n, func(p *taskActor) error { p.Node().Stop(); return nil })
			n.Runtime().Wait()
		},
		"in an exported function": func(t *testing.T, n *Node) {
			require.NoError(t, n.Export("app", "stop", n.Runtime().Stop))
			_ = n.RPC(testContext(t), n.Name(), "app", "stop", nil) // the shutdown may interrupt it
			n.Runtime().Wait()
		},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := twoNodes(t)
			require.NoError(t, b.Connect(testContext(t), a.Name()))
			sub := b.Events().Subscribe(t.Context())
			require.ErrorIs(t, a.Runtime().WaitWithTimeout(time.Nanosecond), gen.ErrTimeout)
			stop(t, a)
			require.EqualError(t, a.Health(), "the node has stopped")
			require.Equal(t, a.Name(), next[events.NodeDown](t, sub).Node)
		})
	}
}

func TestErgoUptimeDoesNotDependOnCreation(t *testing.T) {
	began := time.Now().Unix()
	runtime := start(t, "a@127.0.0.1", freeport.Get()).Runtime()
	info, err := runtime.Info()
	require.NoError(t, err)
	for _, uptime := range []int64{info.Uptime, runtime.Uptime()} {
		require.GreaterOrEqual(t, uptime, int64(0))
		require.LessOrEqual(t, uptime, time.Now().Unix()-began)
	}
}
