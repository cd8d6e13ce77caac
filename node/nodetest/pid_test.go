package nodetest

import (
	"context"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
)

// The test takes a pid from one node and uses it directly on another, without sending it over the connection.
func TestRemoteProcessIsReachableByItsLocalPID(t *testing.T) {
	a, b := Start(t), Start(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	x, err := a.Mailbox("")
	require.NoError(t, err)
	y, err := b.Mailbox("")
	require.NoError(t, err)
	require.Equal(t, int64(b.Creation()), y.PID().Creation)
	require.NoError(t, x.Send(ctx, y.PID(), "hello"))
	m, err := y.Receive(ctx)
	require.NoError(t, err)
	require.Equal(t, []byte("hello"), m.Body)

	linked, err := b.Mailbox("")
	require.NoError(t, err)
	require.NoError(t, x.Link(ctx, linked.PID()))
	require.NoError(t, x.Send(ctx, linked.PID(), "the link is in place"))
	_, err = linked.Receive(ctx)
	require.NoError(t, err)
	linked.Close()
	m, err = x.Receive(ctx)
	require.NoError(t, err)
	require.NotErrorIs(t, m.Body.(node.Exit).Reason, gen.ErrProcessUnknown)

	var pid gen.PID
	double := func(_ context.Context, n int) (int, error) { return 2 * n, nil }
	require.NoError(t, node.Serve(b, "double", double, node.OnStart(func(started gen.PID) { pid = started })))
	_, err = x.Monitor(ctx, y.PID())
	require.NoError(t, err)
	n := 0
	require.NoError(t, x.Call(ctx, pid, 4, etf.OK(&n)))
	require.Equal(t, 8, n)

	y.Close() // the monitor is in place by now, because it was sent before the call above
	m, err = x.Receive(ctx)
	require.NoError(t, err)
	require.Equal(t, y.PID(), m.Body.(node.Down).Process)
	require.NotErrorIs(t, m.Body.(node.Down).Reason, gen.ErrProcessUnknown)
}
