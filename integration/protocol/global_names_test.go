package protocol

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/global"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
)

// The name must work even if the Go node is hidden. It stays registered until the process exits, no matter which Erlang
// node leaves.
func TestErlangFindsGoProcessByGlobalName(t *testing.T) {
	harness.BothWays(t, func(t *testing.T, c *harness.Cluster) {
		testGlobalNames(t, c, false)
		if c.Visible {
			return
		}
		t.Run("hidden", func(t *testing.T) {
			needs.Long(t)
			testGlobalNames(t, harness.NewCluster(t, c.Release), true)
		})
	})
}

func testGlobalNames(t *testing.T, c *harness.Cluster, hidden bool) {
	a := c.Beam("a")
	b := c.Beam("b")
	g := c.GoNode("go", harness.Quietly, func(cfg *node.Config) { cfg.Hidden = hidden })
	box, err := g.Mailbox("")
	require.NoError(t, err)
	require.ErrorIs(t, global.Register(harness.Context(t), g, gen.Atom("geo"), box.PID()), global.ErrNoNodes)
	harness.Eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
	harness.Eval(t, a, "ok", "global:sync()")
	harness.Connect(t, g, a, b)

	// Both sides register names.
	require.NoError(t, global.Register(harness.Context(t), g, gen.Atom("geo"), box.PID()))
	requireFound := func(from *beam.Node, message string) {
		t.Helper()
		harness.EvalWithin(t, from, "true", "is_pid(global:whereis_name(geo))")
		harness.Eval(t, from, "true", "is_pid(global:send(geo, %s))", message)
		m, err := box.Receive(harness.Context(t))
		require.NoError(t, err)
		require.Equal(t, gen.Atom(message), m.Body)
	}
	requireFound(a, "from_a")
	requireFound(b, "from_b")
	harness.Eval(t, b, "yes", "global:register_name(stock, gonode_test:recorder(stock))")
	pid, err := global.Whereis(harness.Context(t), g, gen.Atom("stock"))
	require.NoError(t, err)
	require.Equal(t, b.Name(), string(pid.Node))
	_, err = global.Whereis(harness.Context(t), g, gen.Atom("nobody"))
	require.ErrorIs(t, err, gen.ErrProcessUnknown)
	require.ErrorIs(t, global.Register(harness.Context(t), g, gen.Atom("stock"), box.PID()), gen.ErrTaken)

	// A process can have several names, and register them again. No Erlang node links to it.
	require.NoError(t, global.Register(harness.Context(t), g, gen.Atom("maps"), box.PID()))
	require.NoError(t, global.Register(harness.Context(t), g, gen.Atom("geo"), box.PID()))
	harness.Eval(t, b, "true", "global:whereis_name(maps) =:= global:whereis_name(geo)")
	harness.Eval(t, a, "false", "lists:member(global:whereis_name(geo), element(2, process_info(whereis(global_name_server), links)))")

	// One node loses its connection, and with it the name.
	require.True(t, g.Disconnect(b.Name()))
	harness.Connect(t, g, b)
	requireFound(b, "reconnected")

	// The node still lists the name after the reconnect, because its server is behind. The server continues once it has
	// been asked, and drops the name.
	harness.Eval(t, b, "true", `Server = whereis(global_name_server), Test = self(),
		spawn(fun() ->
			erlang:suspend_process(Server),
			Test ! suspended,
			gonode_test:wait(fun() -> lists:keymember(system, 1, element(2, process_info(Server, messages))) end)
		end),
		receive suspended -> true end`)
	require.True(t, g.Disconnect(b.Name()))
	require.NoError(t, g.Connect(harness.Context(t), b.Name())) // harness.Connect would ask the server too
	harness.Eval(t, b, "ok", "global:sync()")
	harness.Greeted(t, g, b)
	requireFound(b, "behind")

	// The Erlang node that has registered the name is killed, but the name stays registered.
	a.Kill()
	requireFound(b, "again")
	require.True(t, g.Disconnect(b.Name()))
	harness.Connect(t, g, b)
	requireFound(b, "back")
	box.Close()
	harness.EvalWithin(t, b, "undefined", "global:whereis_name(geo)")
	harness.RequireQuiet(t, b)
}

// The test connects two Erlang nodes that have registered the same name for different processes.
func TestGlobalNameConflictKillsOneProcess(t *testing.T) {
	harness.BothWays(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		b := c.Beam("b")
		g := c.GoNode("go", harness.Quietly)
		box, err := g.Mailbox("")
		require.NoError(t, err)
		harness.Connect(t, g, a)
		require.NoError(t, global.Register(harness.Context(t), g, gen.Atom("geo"), box.PID()))
		harness.Eval(t, b, "yes", "global:register_name(geo, gonode_test:recorder(geo))")
		harness.Eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
		harness.EvalWithin(t, a, "true", "global:whereis_name(geo) =:= rpc:call('b@127.0.0.1', global, whereis_name, [geo])")
		if a.Eval(t, "node(global:whereis_name(geo))") == "'go@127.0.0.1'" {
			harness.EvalWithin(t, b, "undefined", "whereis(geo)")
			return
		}
		_, err = box.Receive(harness.Context(t))
		require.ErrorIs(t, err, node.ErrMailboxClosed)
	})
}

func TestUnregisteredNameStaysFreeWithoutConnectAll(t *testing.T) {
	testUnregisteredNameStaysFree(t, "-connect_all", "false")
}

func TestUnregisteredNameStaysFreeWithGlobalGroups(t *testing.T) {
	testUnregisteredNameStaysFree(t, "-kernel", "global_groups",
		"[{east,['a@127.0.0.1']},{west,['b@127.0.0.1']},{north,['later@127.0.0.1']}]")
}

// With the given arguments, connected nodes don't share their names, so a name that b still lists must not be restored on a.
func testUnregisteredNameStaysFree(t *testing.T, args ...string) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		alone := func(o *beam.Options) { o.Args = append(o.Args, args...) }
		a, b, later := c.Beam("a", alone), c.Beam("b", alone), c.Beam("later", alone)
		g := c.GoNode("go", harness.Quietly)
		harness.Eval(t, a, "pong", "net_adm:ping('%s')", b.Name())
		harness.Connect(t, g, a, b)
		box, err := g.Mailbox("")
		require.NoError(t, err)
		for _, name := range []gen.Atom{"geo", "maps"} {
			require.NoError(t, global.Register(harness.Context(t), g, name, box.PID()))
		}
		harness.Eval(t, a, "true", "is_pid(global:whereis_name(geo))")
		harness.Eval(t, a, "ok", "global:unregister_name(geo), ok")

		harness.Connect(t, g, later)
		harness.EvalWithin(t, later, "true", "is_pid(global:whereis_name(maps))") // the Go node handles the node a before this one
		harness.Eval(t, a, "undefined", "global:whereis_name(geo)")
	})
}
