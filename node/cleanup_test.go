package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestConnectionThatArrivesAfterDialTimeoutIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := openConn(ctx, slog.New(slog.DiscardHandler), "Config.Dial", func() (net.Conn, error) {
			time.Sleep(time.Minute)
			return ours, nil
		})
		require.Error(t, err)
		require.NoError(t, theirs.SetReadDeadline(time.Now().Add(time.Hour)))
		_, err = theirs.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
	})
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
