package integration

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/global"
	"gonode/integration/beam"
	"gonode/integration/needs"
	"gonode/node"
)

// TestGlobalNames shows that all Erlang nodes find a Go process by its global name, also if its node is hidden. The
// name is there until the process ends, whichever Erlang node leaves.
func TestGlobalNames(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		t.Run("visible", func(t *testing.T) { testGlobalNames(t, newCluster(t, c.release), false) })
		t.Run("hidden", func(t *testing.T) {
			needs.Long(t)
			testGlobalNames(t, newCluster(t, c.release), true)
		})
	})
}

func testGlobalNames(t *testing.T, c *cluster, hidden bool) {
	a := c.beam("a")
	b := c.beam("b")
	g := c.goNode("go", quietly, func(cfg *node.Config) { cfg.Hidden = hidden })
	box, err := g.Mailbox("")
	require.NoError(t, err)
	require.ErrorIs(t, global.Register(waiting(t), g, atom("geo"), box.PID()), global.ErrNoNodes)
	eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
	eval(t, a, "ok", "global:sync()")
	connect(t, g, a, b)

	// Names on both sides.
	require.NoError(t, global.Register(waiting(t), g, atom("geo"), box.PID()))
	requireFound := func(from *beam.Node, message string) {
		t.Helper()
		evalWithin(t, from, "true", "is_pid(global:whereis_name(geo))")
		eval(t, from, "true", "is_pid(global:send(geo, %s))", message)
		m, err := box.Receive(waiting(t))
		require.NoError(t, err)
		require.Equal(t, atom(message), m.Body)
	}
	requireFound(a, "from_a")
	requireFound(b, "from_b")
	eval(t, b, "yes", "global:register_name(stock, gonode_test:recorder(stock))")
	pid, err := global.Whereis(waiting(t), g, atom("stock"))
	require.NoError(t, err)
	require.Equal(t, b.Name(), string(pid.Node))
	_, err = global.Whereis(waiting(t), g, atom("nobody"))
	require.ErrorIs(t, err, gen.ErrProcessUnknown)
	require.ErrorIs(t, global.Register(waiting(t), g, atom("stock"), box.PID()), gen.ErrTaken)

	// The node that holds the name leaves. The process doesn't notice.
	a.Kill()
	requireFound(b, "again")
	require.True(t, g.Disconnect(b.Name()))
	connect(t, g, b)
	requireFound(b, "back")
	box.Close()
	evalWithin(t, b, "undefined", "global:whereis_name(geo)")
	requireQuiet(t, b)
}

// TestGlobalNameConflict shows that one of two processes is killed when two Erlang nodes meet that have given both the
// same name.
func TestGlobalNameConflict(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		a := c.beam("a")
		b := c.beam("b")
		g := c.goNode("go", quietly)
		box, err := g.Mailbox("")
		require.NoError(t, err)
		connect(t, g, a)
		require.NoError(t, global.Register(waiting(t), g, atom("geo"), box.PID()))
		eval(t, b, "yes", "global:register_name(geo, gonode_test:recorder(geo))")
		eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
		evalWithin(t, a, "true", "global:whereis_name(geo) =:= rpc:call('b@127.0.0.1', global, whereis_name, [geo])")
		if a.Eval(t, "node(global:whereis_name(geo))") == "'go@127.0.0.1'" {
			evalWithin(t, b, "undefined", "whereis(geo)")
			return
		}
		_, err = box.Receive(waiting(t))
		require.ErrorIs(t, err, node.ErrMailboxClosed)
	})
}
