package integration

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/needs"
	"gonode/node"
	"gonode/pg"
	"gonode/strategy"
	strategyepmd "gonode/strategy/epmd"
)

// startPG starts the default scope of process groups under a supervisor.
func startPG(t *testing.T, b *beam.Node) {
	t.Helper()
	eval(t, b, "ok", "element(1, supervisor:start_child(kernel_safe_sup, #{id => pg, start => {pg, start_link, []}}))")
}

func openPG(t *testing.T, g *node.Node) *pg.Scope {
	t.Helper()
	scope, err := pg.Open(g, "pg")
	require.NoError(t, err)
	t.Cleanup(scope.Close)
	return scope
}

// join starts a Go process that is in a group.
func join(t *testing.T, g *node.Node, scope *pg.Scope, groups ...any) *node.Mailbox {
	t.Helper()
	box, err := g.Mailbox("")
	require.NoError(t, err)
	for _, group := range groups {
		require.NoError(t, scope.Join(group, box.PID()))
	}
	return box
}

// awaitMembers waits until a group has as many members.
func awaitMembers(t *testing.T, scope *pg.Scope, group any, want int) []gen.PID {
	t.Helper()
	var members []gen.PID
	for members = range scope.Watch(waiting(t), group) {
		if len(members) == want {
			return members
		}
	}
	require.Fail(t, "the group has another number of members", "%v, want %d", members, want)
	return nil
}

// TestProcessGroups shows that Go and Erlang processes share groups, whoever joins, leaves or ends, on whichever side.
func TestProcessGroups(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		t.Run("visible", func(t *testing.T) { testProcessGroups(t, newCluster(t, c.release), false) })
		t.Run("hidden", func(t *testing.T) {
			needs.Long(t)
			testProcessGroups(t, newCluster(t, c.release), true)
		})
	})
}

func testProcessGroups(t *testing.T, c *cluster, hidden bool) {
	a, b := c.beam("a"), c.beam("b")
	startPG(t, a)
	g := c.goNode("go", quietly, func(cfg *node.Config) { cfg.Hidden = hidden })
	scope := openPG(t, g)
	x, y := join(t, g, scope, atom("team"), atom("team"), "x"), join(t, g, scope, atom("team"))
	connect(t, g, a, b)
	startPG(t, b)
	eval(t, b, "ok", "element(1, pg:start(another))")
	another, err := pg.Open(g, "another")
	require.NoError(t, err)
	require.NoError(t, another.Join(atom("other"), x.PID()))
	evalWithin(t, b, "[other]", "pg:which_groups(another)")
	onBoth := func(want, expr string) {
		t.Helper()
		evalWithin(t, a, want, "%s", expr)
		evalWithin(t, b, want, "%s", expr)
	}
	onBoth("3", "length(pg:get_members(team))")
	onBoth("[<<\"x\">>,team]", "lists:reverse(lists:sort(pg:which_groups()))")
	first := a.Eval(t, "whereis(pg)")

	eval(t, a, "ok", "pg:join(team, gonode_test:recorder(z))")
	members := awaitMembers(t, scope, atom("team"), 4)
	for _, pid := range members {
		require.NoError(t, g.Send(waiting(t), pid, atom("hello")))
	}
	eval(t, a, "[hello]", "gonode_test:await(z, 1, 30000)")
	scope.Leave(atom("team"), x.PID())
	onBoth("2", "length([P || P <- pg:get_members(team), node(P) =:= 'go@127.0.0.1'])")
	y.Close()
	onBoth("1", "length([P || P <- pg:get_members(team), node(P) =:= 'go@127.0.0.1'])")
	eval(t, a, "true", "exit(whereis(z), kill)")
	awaitMembers(t, scope, atom("team"), 1)
	x.Close()
	onBoth("[]", "pg:which_groups()")
	eval(t, a, first, "whereis(pg)")
	requireQuiet(t, a)

	// A partition.
	join(t, g, scope, "x")
	eval(t, a, "ok", "pg:join(team, gonode_test:recorder(z1))")
	awaitMembers(t, scope, atom("team"), 1)
	evalWithin(t, a, "1", "length(pg:get_members(<<\"x\">>))")
	eval(t, a, "true", "erlang:disconnect_node('go@127.0.0.1')")
	awaitMembers(t, scope, atom("team"), 0)
	evalWithin(t, a, "[]", "pg:get_members(<<\"x\">>)")
	connect(t, g, a)
	awaitMembers(t, scope, atom("team"), 1)
	evalWithin(t, a, "1", "length(pg:get_members(<<\"x\">>))")
	eval(t, a, first, "whereis(pg)")
	requireQuiet(t, a)

	// Scopes that are started again.
	eval(t, a, "true", "exit(whereis(pg), kill)")
	awaitMembers(t, scope, atom("team"), 0)
	evalWithin(t, a, "1", "length(pg:get_members(<<\"x\">>))")
	scope.Close()
	onBoth("[]", "pg:which_groups()")
	scope = openPG(t, g)
	join(t, g, scope, "x")
	onBoth("1", "length(pg:get_members(<<\"x\">>))")
	requireQuiet(t, b)
}

// TestProcessGroupsOfKilledNode shows that the members on a Go node leave their groups at once when it is killed.
func TestProcessGroupsOfKilledNode(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		b := c.beam("b")
		startPG(t, b)
		_, kill := c.goProcess("go")
		eval(t, b, "pong", "net_adm:ping('go@127.0.0.1')")
		evalWithin(t, b, "1", "length(pg:get_members(victims))")
		kill()
		evalWithin(t, b, "[]", "pg:get_members(victims)")
		requireQuiet(t, b)
	})
}

// TestProcessGroupsOfManyReleases shows that a Go node shares groups with all releases at the same time, although some
// of them can't connect to each other.
func TestProcessGroupsOfManyReleases(t *testing.T) {
	releases := needs.Erlang(t)
	t.Parallel()
	c := newCluster(t, releases[len(releases)-1])
	g := c.goNode("go", quietly)
	scope := openPG(t, g)
	var beams []*beam.Node
	for _, release := range releases {
		b := c.beam("otp"+release, func(o *beam.Options) { o.Release = release })
		startPG(t, b)
		connect(t, g, b)
		eval(t, b, "ok", "pg:join(team, gonode_test:recorder(member))")
		beams = append(beams, b)
	}
	if len(beams) > 2 {
		eval(t, beams[1], "pong", "net_adm:ping('%s')", beams[2].Name()) // OTP 25 and 27
	}
	awaitMembers(t, scope, atom("team"), len(releases))
	box := join(t, g, scope, atom("team"))
	for _, b := range beams {
		evalWithin(t, b, "1", "length([P || P <- pg:get_members(team), node(P) =:= 'go@127.0.0.1'])")
	}
	box.Close()
	for _, b := range beams {
		evalWithin(t, b, "0", "length([P || P <- pg:get_members(team), node(P) =:= 'go@127.0.0.1'])")
		requireQuiet(t, b)
	}
}

// TestManyMembers shows that groups with many members arrive whole on both sides, whether they come one by one or all
// at once.
func TestManyMembers(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		groups, size := 10, 100
		if needs.Asked("all") {
			groups, size = 100, 1000
		}
		b, g := c.beam("b"), c.goNode("go", quietly)
		startPG(t, b)
		scope := openPG(t, g)
		first := join(t, g, scope)
		pids := []gen.PID{first.PID()}
		for len(pids) < size {
			pids = append(pids, join(t, g, scope).PID())
		}
		for group := range groups {
			if group == groups/2 {
				connect(t, g, b)
			}
			at := size
			if group%10 == 0 { // one by one
				at = 1
			}
			for some := range slices.Chunk(pids, at) {
				require.NoError(t, scope.Join(group, some...))
			}
		}
		eval(t, b, "true", "register(members, spawn(fun() -> Groups = lists:seq(0, %d), "+
			"[First | Pids] = [spawn_link(fun() -> receive stop -> ok end end) || _ <- lists:seq(1, %d)], "+
			"[pg:join(Group, [First | Pids]) || Group <- Groups], "+
			"receive stop -> First ! stop, [pg:leave(Group, Pids) || Group <- Groups], receive after infinity -> ok end end end))", groups-1, size)
		for group := range groups {
			evalWithin(t, b, fmt.Sprint(2*size), "length(pg:get_members(%d))", group)
			awaitMembers(t, scope, group, 2*size)
		}
		eval(t, b, "stop", "members ! stop")
		for group := range groups {
			awaitMembers(t, scope, group, size)
		}
		first.Close()
		evalWithin(t, b, "[]", "[G || G <- pg:which_groups(), length(pg:get_members(G)) =/= %d]", size-1)
		scope.Close()
		evalWithin(t, b, "[]", "pg:which_groups()")
		requireQuiet(t, b)
	})
}

// TestManyScopes shows that twenty Go nodes and an Erlang node that all connect at the same time share their groups.
func TestManyScopes(t *testing.T) {
	needs.Long(t)
	oneRelease(t, func(t *testing.T, c *cluster) {
		const count = 20
		b := c.beam("b")
		startPG(t, b)
		all := []string{b.Name()}
		for i := range count {
			all = append(all, fmt.Sprintf("go%d@127.0.0.1", i))
		}
		scopes := make([]*pg.Scope, count)
		for i := range scopes {
			g := c.goNode(fmt.Sprintf("go%d", i), quietly, func(cfg *node.Config) {
				cfg.Topologies = strategy.Sources(&strategyepmd.Strategy{Nodes: all})
			})
			scopes[i] = openPG(t, g)
			join(t, g, scopes[i], atom("team"))
		}
		for _, scope := range scopes {
			awaitMembers(t, scope, atom("team"), count)
		}
		evalWithin(t, b, fmt.Sprint(count), "length(pg:get_members(team))")
		requireQuiet(t, b)
	})
}

// TestProcessGroupsDuringFaults shows that processes may join and leave at any moment, also while either side
// disconnects or the Erlang scope starts again. Before OTP 29, a scope crashes if a process leaves a group that it
// hasn't joined there.
func TestProcessGroupsDuringFaults(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		faults := 20
		if needs.Asked("all") {
			faults = 60
		}
		b, g := c.beam("b"), c.goNode("go", quietly)
		eval(t, b, "ok", "element(1, pg:start(pg))")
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
			connect(t, g, b)
			switch i % 3 {
			case 0:
				eval(t, b, "true", "erlang:disconnect_node('%s')", g.Name())
				g.Disconnect(b.Name()) // if it hasn't noticed
			case 1:
				eval(
					t, b, "ok",
					"exit(whereis(pg), kill), gonode_test:wait(fun() -> whereis(pg) =:= undefined end), element(1, pg:start(pg))",
				)
			case 2:
				g.Disconnect(b.Name())
			}
			eval(t, b, "ok", "pg:join(%d, gonode_test:recorder(r%d))", i, i)
		}
		close(done)
		joining.Wait()
		connect(t, g, b)
		join(t, g, scope, atom("last"))
		evalWithin(t, b, "true", "lists:member(last, pg:which_groups())")
		awaitMembers(t, scope, faults-1, 1)
		eventually(t, "both sides have the same groups", func() bool {
			return fmt.Sprint(len(scope.Groups())) == b.Eval(t, "length(pg:which_groups())")
		})
		requireQuiet(t, b)
	})
}
