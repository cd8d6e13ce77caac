package node

import (
	"errors"
	"fmt"
	"testing"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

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

func TestRemoteMonitorsReportActorExitReasons(t *testing.T) {
	t.Parallel()
	const count = 100
	a, b := twoNodes(t)
	watcher := mailbox(t, a, "")
	pids := make([]gen.PID, count)
	for i := range pids {
		var err error
		pids[i], err = b.Runtime().Spawn(func() gen.ProcessBehavior { return &struct{ act.Actor }{} }, gen.ProcessOptions{})
		require.NoError(t, err)
		_, err = watcher.Monitor(testContext(t), pids[i])
		require.NoError(t, err)
	}
	roundTrip(t, a, b)

	for _, pid := range pids {
		require.NoError(t, b.Runtime().SendExit(pid, gen.TerminateReasonShutdown))
	}
	for range count {
		m := nextMessage(t, watcher)
		require.ErrorIs(t, m.Body.(Down).Reason, gen.TerminateReasonShutdown)
	}
}

func TestActorLeavesNoMonitorOnRemoteProcess(t *testing.T) {
	for name, use := range map[string]func(a *responder, target gen.PID) error{
		"demonitor": func(a *responder, target gen.PID) error {
			return errors.Join(a.MonitorPID(target), a.DemonitorPID(target))
		},
		"important message": func(a *responder, target gen.PID) error { return a.SendImportant(target, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			a, b := twoNodes(t)
			box := mailbox(t, b, "box")
			target, err := a.Whereis(testContext(t), b.Name(), "box")
			require.NoError(t, err)
			inActor(t, a, func(actor *responder) error { return use(actor, target) })
			_, err = a.Ping(testContext(t), b.Name()) // the earlier signals have then arrived
			require.NoError(t, err)
			require.Empty(t, b.processes.Relations.Of(box.PID()).MonitoredBy)
		})
	}
}

// busyActor blocks on each message until proceed is closed.
type busyActor struct {
	act.Actor
	begun, proceed chan struct{}
}

func (a *busyActor) HandleMessage(gen.PID, any) error {
	a.begun <- struct{}{}
	<-a.proceed
	return nil
}

func TestCallToActorWithFullMailboxFailsAtOnce(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	busy := &busyActor{begun: make(chan struct{}, 2), proceed: make(chan struct{})}
	defer close(busy.proceed)
	_, err := a.Runtime().SpawnRegister("busy", func() gen.ProcessBehavior { return busy }, gen.ProcessOptions{MailboxSize: 1})
	require.NoError(t, err)
	to := gen.ProcessID{Name: "busy", Node: a.name}
	require.NoError(t, b.Send(testContext(t), to, 1))
	receive(t, busy.begun)
	require.NoError(t, b.Send(testContext(t), to, 2))
	require.ErrorContains(t, b.Call(testContext(t), to, 3, etf.OK(nil)), "overloaded")
	require.EqualValues(t, 1, a.Stats().MailboxFull)
}

func TestStopReachesActorWithFullMailbox(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	busy := &busyActor{begun: make(chan struct{}, 2), proceed: make(chan struct{})}
	pid, err := a.Runtime().Spawn(func() gen.ProcessBehavior { return busy }, gen.ProcessOptions{MailboxSize: 1})
	require.NoError(t, err)
	operator, err := b.Mailbox("")
	require.NoError(t, err)
	ctx := testContext(t)
	_, err = operator.Monitor(ctx, pid)
	require.NoError(t, err)
	require.NoError(t, operator.Send(ctx, pid, 1))
	receive(t, busy.begun)
	require.NoError(t, operator.Send(ctx, pid, 2))

	terminate := etf.Tuple{gen.Atom("terminate"), gen.Atom("normal")}
	require.NoError(t, operator.Send(ctx, pid, etf.Tuple{gen.Atom("system"), etf.Tuple{operator.PID(), 1}, terminate}))
	_, err = b.Ping(ctx, a.Name()) // shows that the request has arrived
	require.NoError(t, err)
	close(busy.proceed)
	for isDown := false; !isDown; {
		m, err := operator.Receive(ctx)
		require.NoError(t, err)
		_, isDown = m.Body.(Down)
	}
}
