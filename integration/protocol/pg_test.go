package protocol

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
	"gonode/pg"
	"gonode/strategy"
	strategyepmd "gonode/strategy/epmd"
)

func openPG(t *testing.T, g *node.Node) *pg.Scope {
	t.Helper()
	scope, err := pg.Open(g, "pg")
	require.NoError(t, err)
	t.Cleanup(scope.Close)
	return scope
}

// join creates a mailbox and adds it to the given groups.
func join(t *testing.T, g *node.Node, scope *pg.Scope, groups ...any) *node.Mailbox {
	t.Helper()
	box, err := g.Mailbox("")
	require.NoError(t, err)
	for _, group := range groups {
		require.NoError(t, scope.Join(group, box.PID()))
	}
	return box
}

// awaitMembers waits until a group has the given number of members.
func awaitMembers(t *testing.T, scope *pg.Scope, group any, want int) []gen.PID {
	t.Helper()
	var members []gen.PID
	for members = range scope.Watch(harness.Context(t), group) {
		if len(members) == want {
			return members
		}
	}
	require.Fail(t, "the group has another number of members", "%v, want %d", members, want)
	return nil
}

// Go and Erlang processes see the same groups when processes on either side join, leave or exit.
func TestGoAndErlangShareProcessGroups(t *testing.T) {
	harness.BothWays(t, func(t *testing.T, c *harness.Cluster) {
		testProcessGroups(t, c, false)
		if c.Visible {
			return
		}
		t.Run("hidden", func(t *testing.T) {
			needs.Long(t)
			testProcessGroups(t, harness.NewCluster(t, c.Release), true)
		})
	})
}

func testProcessGroups(t *testing.T, c *harness.Cluster, hidden bool) {
	a, b := c.Beam("a"), c.Beam("b")
	harness.StartPG(t, a)
	g := c.GoNode("go", harness.Quietly, func(cfg *node.Config) { cfg.Hidden = hidden })
	scope := openPG(t, g)
	x, y := join(t, g, scope, gen.Atom("team"), gen.Atom("team"), "x"), join(t, g, scope, gen.Atom("team"))
	harness.Connect(t, g, a, b)
	harness.StartPG(t, b)
	harness.Eval(t, b, "ok", "element(1, pg:start(another))")
	another, err := pg.Open(g, "another")
	require.NoError(t, err)
	require.NoError(t, another.Join(gen.Atom("other"), x.PID()))
	harness.EvalWithin(t, b, "[other]", "pg:which_groups(another)")
	onBoth := func(want, expr string) {
		t.Helper()
		harness.EvalWithin(t, a, want, "%s", expr)
		harness.EvalWithin(t, b, want, "%s", expr)
	}
	onBoth("3", "length(pg:get_members(team))")
	onBoth("[<<\"x\">>,team]", "lists:reverse(lists:sort(pg:which_groups()))")
	first := a.Eval(t, "whereis(pg)")

	harness.Eval(t, a, "ok", "pg:join(team, gonode_test:recorder(z))")
	members := awaitMembers(t, scope, gen.Atom("team"), 4)
	for _, pid := range members {
		require.NoError(t, g.Send(harness.Context(t), pid, gen.Atom("hello")))
	}
	harness.Eval(t, a, "[hello]", "gonode_test:await(z, 1, 30000)")
	scope.Leave(gen.Atom("team"), x.PID())
	onBoth("2", "length([P || P <- pg:get_members(team), node(P) =:= 'go@127.0.0.1'])")
	y.Close()
	onBoth("1", "length([P || P <- pg:get_members(team), node(P) =:= 'go@127.0.0.1'])")
	harness.Eval(t, a, "true", "exit(whereis(z), kill)")
	awaitMembers(t, scope, gen.Atom("team"), 1)
	x.Close()
	onBoth("[]", "pg:which_groups()")
	harness.Eval(t, a, first, "whereis(pg)")
	harness.RequireQuiet(t, a)

	// Disconnect and reconnect.
	join(t, g, scope, "x")
	harness.Eval(t, a, "ok", "pg:join(team, gonode_test:recorder(z1))")
	awaitMembers(t, scope, gen.Atom("team"), 1)
	harness.EvalWithin(t, a, "1", "length(pg:get_members(<<\"x\">>))")
	harness.Eval(t, a, "true", "erlang:disconnect_node('go@127.0.0.1')")
	awaitMembers(t, scope, gen.Atom("team"), 0)
	harness.EvalWithin(t, a, "[]", "pg:get_members(<<\"x\">>)")
	harness.Connect(t, g, a)
	awaitMembers(t, scope, gen.Atom("team"), 1)
	harness.EvalWithin(t, a, "1", "length(pg:get_members(<<\"x\">>))")
	harness.Eval(t, a, first, "whereis(pg)")
	harness.RequireQuiet(t, a)

	// Restart the Erlang scope, and then the Go scope.
	harness.Eval(t, a, "true", "exit(whereis(pg), kill)")
	awaitMembers(t, scope, gen.Atom("team"), 0)
	harness.EvalWithin(t, a, "1", "length(pg:get_members(<<\"x\">>))")
	scope.Close()
	onBoth("[]", "pg:which_groups()")
	scope = openPG(t, g)
	join(t, g, scope, "x")
	onBoth("1", "length(pg:get_members(<<\"x\">>))")
	harness.RequireQuiet(t, b)
}

// When a Go node is killed, its processes must be removed from their groups at once.
func TestKilledNodeLeavesProcessGroups(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("b")
		harness.StartPG(t, b)
		_, kill := startGoProcess(c, "go")
		harness.Eval(t, b, "pong", "net_adm:ping('go@127.0.0.1')")
		harness.EvalWithin(t, b, "1", "length(pg:get_members(victims))")
		kill()
		harness.EvalWithin(t, b, "[]", "pg:get_members(victims)")
		harness.RequireQuiet(t, b)
	})
}

// TestProcessGroupsAreSharedWithAllOTPReleasesAtOnce shows that a Go node shares groups with all releases at the same
// time, although some of them can't connect to each other.
func TestProcessGroupsAreSharedWithAllOTPReleasesAtOnce(t *testing.T) {
	releases := needs.Erlang(t)
	t.Parallel()
	c := harness.NewCluster(t, releases[len(releases)-1])
	g := c.GoNode("go", harness.Quietly)
	scope := openPG(t, g)
	var beams []*beam.Node
	for _, release := range releases {
		b := c.Beam("otp"+release, func(o *beam.Options) { o.Release = release })
		harness.StartPG(t, b)
		harness.Connect(t, g, b)
		harness.Eval(t, b, "ok", "pg:join(team, gonode_test:recorder(member))")
		beams = append(beams, b)
	}
	if len(beams) > 2 {
		harness.Eval(t, beams[1], "pong", "net_adm:ping('%s')", beams[2].Name()) // connect OTP 25 and 27, which are compatible
	}
	awaitMembers(t, scope, gen.Atom("team"), len(releases))
	box := join(t, g, scope, gen.Atom("team"))
	for _, b := range beams {
		harness.EvalWithin(t, b, "1", "length([P || P <- pg:get_members(team), node(P) =:= 'go@127.0.0.1'])")
	}
	box.Close()
	for _, b := range beams {
		harness.EvalWithin(t, b, "0", "length([P || P <- pg:get_members(team), node(P) =:= 'go@127.0.0.1'])")
		harness.RequireQuiet(t, b)
	}
}

// Both sides receive all members of large groups, whether they join one by one or all at once.
func TestLargeProcessGroupsAreSynchronized(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		groups, size := 10, 100
		if needs.Asked("all") {
			groups, size = 100, 1000
		}
		b, g := c.Beam("b"), c.GoNode("go", harness.Quietly)
		harness.StartPG(t, b)
		scope := openPG(t, g)
		first := join(t, g, scope)
		pids := []gen.PID{first.PID()}
		for len(pids) < size {
			pids = append(pids, join(t, g, scope).PID())
		}
		for group := range groups {
			if group == groups/2 {
				harness.Connect(t, g, b)
			}
			at := size
			if group%10 == 0 { // in every tenth group, the members join one by one
				at = 1
			}
			for some := range slices.Chunk(pids, at) {
				require.NoError(t, scope.Join(group, some...))
			}
		}
		harness.Eval(t, b, "true", "register(members, spawn(fun() -> Groups = lists:seq(0, %d), "+
			"[First | Pids] = [spawn_link(fun() -> receive stop -> ok end end) || _ <- lists:seq(1, %d)], "+
			"[pg:join(Group, [First | Pids]) || Group <- Groups], "+
			"receive stop -> First ! stop, [pg:leave(Group, Pids) || Group <- Groups], receive after infinity -> ok end end end))", groups-1, size)
		for group := range groups {
			harness.EvalWithin(t, b, fmt.Sprint(2*size), "length(pg:get_members(%d))", group)
			awaitMembers(t, scope, group, 2*size)
		}
		harness.Eval(t, b, "stop", "members ! stop")
		for group := range groups {
			awaitMembers(t, scope, group, size)
		}
		first.Close()
		harness.EvalWithin(t, b, "[]", "[G || G <- pg:which_groups(), length(pg:get_members(G)) =/= %d]", size-1)
		scope.Close()
		harness.EvalWithin(t, b, "[]", "pg:which_groups()")
		harness.RequireQuiet(t, b)
	})
}

// Twenty Go nodes and an Erlang node that all connect at the same time share their groups.
func TestManyNodesShareProcessGroups(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		const count = 20
		b := c.Beam("b")
		harness.StartPG(t, b)
		all := []string{b.Name()}
		for i := range count {
			all = append(all, fmt.Sprintf("go%d@127.0.0.1", i))
		}
		scopes := make([]*pg.Scope, count)
		for i := range scopes {
			g := c.GoNode(fmt.Sprintf("go%d", i), harness.Quietly, func(cfg *node.Config) {
				cfg.Topologies = strategy.Sources(&strategyepmd.Strategy{Nodes: all})
			})
			scopes[i] = openPG(t, g)
			join(t, g, scopes[i], gen.Atom("team"))
		}
		for _, scope := range scopes {
			awaitMembers(t, scope, gen.Atom("team"), count)
		}
		harness.EvalWithin(t, b, fmt.Sprint(count), "length(pg:get_members(team))")
		harness.RequireQuiet(t, b)
	})
}

// Processes may join and leave at any moment, even while either side disconnects or the Erlang scope restarts. This is risky
// because, before OTP 29, a scope crashes if it receives a leave without the matching join.
func TestProcessGroupsConvergeAfterFaults(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		faults := 20
		if needs.Asked("all") {
			faults = 60
		}
		b, g := c.Beam("b"), c.GoNode("go", harness.Quietly)
		harness.Eval(t, b, "ok", "element(1, pg:start(pg))")
		scope := openPG(t, g)
		done := make(chan struct{})
		var joining sync.WaitGroup
		for i := range 4 {
			box := join(t, g, scope)
			joining.Go(func() {
				for {
					select {
					case <-done:
						return
					default:
						_ = scope.Join(i, box.PID())
						_ = scope.Join("all", box.PID())
						scope.Leave(i, box.PID())
						scope.Leave("all", box.PID())
					}
				}
			})
		}
		for i := range faults {
			harness.Connect(t, g, b)
			switch i % 3 {
			case 0:
				harness.Eval(t, b, "true", "erlang:disconnect_node('%s')", g.Name())
				g.Disconnect(b.Name()) // in case the Go node hasn't noticed yet
			case 1:
				harness.Eval(
					t, b, "ok",
					"exit(whereis(pg), kill), gonode_test:wait(fun() -> whereis(pg) =:= undefined end), element(1, pg:start(pg))",
				)
			case 2:
				g.Disconnect(b.Name())
			}
			harness.Eval(t, b, "ok", "pg:join(%d, gonode_test:recorder(r%d))", i, i)
		}
		close(done)
		joining.Wait()
		harness.Connect(t, g, b)
		join(t, g, scope, gen.Atom("last"))
		harness.EvalWithin(t, b, "true", "lists:member(last, pg:which_groups())")
		awaitMembers(t, scope, faults-1, 1)
		harness.Eventually(t, "both sides have the same groups", func() bool {
			return fmt.Sprint(len(scope.Groups())) == b.Eval(t, "length(pg:which_groups())")
		})
		harness.RequireQuiet(t, b)
	})
}
