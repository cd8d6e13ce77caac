package cluster

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/certtest"
	"gonode/node"
	"gonode/strategy"
)

// requireBootHoldup waits until short boots of an application fail with the given reason. None may succeed.
func requireBootHoldup(t *testing.T, b *beam.Node, application, reason string) {
	t.Helper()
	harness.EvalWithin(t, b, reason, "{error, Reason} = gonode_booter:await(%s, 500), Reason", application)
}

func TestAwaitClusterNeedsNoGoNodeWithoutDistributionOrBesideMember(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		unnamed := c.Beam("unnamed", c.library, func(o *beam.Options) { o.Name = "" })
		harness.Eval(t, unnamed, "ok", "{ok, _} = gonode_events:start_link(#{basename => go}), gonode_events:await_cluster(0)")

		deaf := c.Beam("deaf", c.library, func(o *beam.Options) { o.Args = append(o.Args, "-dist_listen", "false") })
		harness.Eval(t, deaf, "ok", "{ok, _} = gonode_events:start_link(#{basename => go}), gonode_events:await_cluster(0)")

		member := c.start("member", "#{basename => go}")
		former := c.GoNode("go", forming(named("member")...))
		harness.Eval(t, member, "ok", "gonode_booter:await(shop, infinity)")
		harness.Eval(t, member, "yes", "global:register_name(billing, spawn(timer, sleep, [infinity]))")
		harness.Shutdown(t, former)

		b := c.start("b", "#{basename => go, bootstrap_expect => infinity}")
		harness.Eval(t, b, "true", "net_kernel:connect_node('member@127.0.0.1')")
		harness.Eval(t, b, "[billing]", "ok = gonode_booter:await(shop, infinity), global:registered_names()")
		requireBootHoldup(t, b, "mail", "no_forming_node")
	})
}

func TestBootstrapExpectCountsOnlySameApplication(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		c.GoNode("go", forming(named("web", "a", "b", "joiner")...))
		harness.Eval(t, c.start("web", "#{basename => go}"), "ok", "gonode_booter:await(web, infinity)")

		a := c.start("a", "#{basename => go, bootstrap_expect => 3}")
		requireBootHoldup(t, a, "shop", "{too_few_nodes,['a@127.0.0.1']}")
		joiner := c.start("joiner", "#{basename => go, bootstrap_expect => infinity}")
		requireBootHoldup(t, joiner, "shop", "{too_few_nodes,['a@127.0.0.1','joiner@127.0.0.1']}")
		for _, b := range []*beam.Node{c.start("b", "#{basename => go, bootstrap_expect => 3}"), joiner, a} {
			harness.Eval(t, b, "ok", "gonode_booter:await(shop, infinity)")
		}
	})
}

// The old member has no library, and its application counts once it has finished starting.
func TestFirstRolloutJoinsMembersThatNeverWaited(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		c.GoNode("go", forming(named("old", "new")...))
		old := c.Beam("old")
		old.Eval(t, "spawn(fun() -> gonode_booter:boot(shop, fun() -> register(boot, self()), receive go_on -> ok end end) end)")
		harness.EvalWithin(t, old, "true", "is_pid(whereis(boot))")

		newNode := c.start("new", "#{basename => go, bootstrap_expect => infinity}")
		requireBootHoldup(t, newNode, "shop", "{too_few_nodes,['new@127.0.0.1']}")
		old.Eval(t, "boot ! go_on")
		harness.Eval(t, newNode, "ok", "gonode_booter:await(shop, infinity)")
	})
}

// A node that has joined only another application isn't first while a listed node refuses the Go node.
func TestOtherApplicationDoesNotHideRefusingMember(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		c.GoNode("go", harness.Quietly, forming(named("web", "old", "new")...))
		harness.Eval(t, c.start("web", "#{basename => go}"), "ok", "gonode_booter:await(web, infinity)")
		old := c.Beam("old", func(o *beam.Options) { o.Cookie = "old" })

		newNode := c.start("new", "#{basename => go}")
		harness.EvalWithin(t, newNode, "['web@127.0.0.1']", "nodes()")
		newNode.Eval(t, "spawn(fun() -> gonode_booter:await(shop, infinity) end)")
		harness.Eventually(t, "the node logs what it waits for, and what to do", func() bool {
			_, advice, _ := strings.Cut(newNode.Log(), "await_cluster is waiting for old@127.0.0.1")
			return strings.Contains(advice, "form_exclude")
		})
		old.Kill()
		harness.EvalWithin(t, newNode, "true", "lists:keymember(shop, 1, application:which_applications())")
	})
}

// formingOnHost is like forming, for a strategy that has found the nodes by their host.
func formingOnHost(names ...string) func(*node.Config) {
	listed := strategy.Nodes("test", named(names...)...)
	for i := range listed {
		listed[i].Basis = strategy.BasisHost
	}
	return formingAt(listed)
}

// A neighbor without TLS lets every handshake time out, as a paused member would.
func TestNeighborWithoutTLSDoesNotHoldUpFirstNode(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		ca := certtest.New(t)
		cert := ca.Issue("node.pem", []string{"127.0.0.1"}, certtest.IP("127.0.0.1"))
		c.Beam("rabbit")
		shop := c.Beam("shop", c.library, harness.MutualTLS(ca, cert))
		c.GoNode("go", harness.Quietly, harness.WithCert(ca, cert), formingOnHost("shop", "rabbit"))
		harness.Eval(t, shop, "ok", "{ok, _} = gonode_events:start_link(#{basename => go}), gonode_events:await_cluster(infinity)")
	})
}

// The strategy lists a host, on which two neighbors have allow lists without the Go node.
func TestAwaitClusterTriesEachNeighborOnce(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		closed, open := c.Beam("closed"), c.Beam("open")
		harness.Eval(t, closed, "ok", "net_kernel:allow(['nobody@127.0.0.1'])")
		harness.Eval(t, open, "ok", "net_kernel:allow(['shop@127.0.0.1', 'other@127.0.0.1'])")
		open.Eval(t, "register(ups, spawn(fun() -> net_kernel:monitor_nodes(true, [{node_type, hidden}]), timer:sleep(infinity) end))")
		shop := c.start("shop", "#{basename => go}")
		c.GoNode("go", harness.Quietly, formingOnHost("shop", "closed", "open"))

		const ups = "length([Up || {nodeup, 'shop@127.0.0.1', _} = Up <- element(2, process_info(whereis(ups), messages))])"
		requireHoldup(t, shop, "{waiting_for,['open@127.0.0.1']}")
		harness.Eval(t, shop, "{error,{waiting_for,['open@127.0.0.1']}}", "gonode_events:await_cluster(3000)") // several more searches
		harness.Eval(t, open, "1", ups)
		require.Equal(t, 1, strings.Count(closed.Log(), "shop@127.0.0.1"), closed.Log())

		harness.Eval(t, open, "yes", "global:register_name(billing, spawn(timer, sleep, [infinity]))")
		c.GoNode("other", harness.Quietly, forming(named("shop", "open")...))
		harness.Eval(t, shop, "[billing]", "ok = gonode_events:await_cluster(infinity), global:registered_names()")
	})
}

// Three new nodes have connected to each other, and one of them can't connect to the member.
func TestBlockedNodeLetsItsPeersJoinMember(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		member := c.start("member", "#{basename => go}")
		former := c.GoNode("go", forming(named("member")...))
		harness.Eval(t, member, "ok", "gonode_events:await_cluster(infinity)")
		harness.Shutdown(t, former)

		odd := c.start("odd", "#{basename => go}")
		harness.Eval(t, odd, "true", "erlang:set_cookie('member@127.0.0.1', wrong)")
		nodes := []*beam.Node{c.start("a", "#{basename => go}"), c.start("b", "#{basename => go}"), odd}
		harness.Eval(t, odd, "[true,true]", "[net_kernel:connect_node(N) || N <- ['a@127.0.0.1', 'b@127.0.0.1']]")
		awaitMesh(t, nodes)
		for _, b := range nodes {
			b.Eval(t, "spawn(fun() -> persistent_term:put(result, gonode_events:await_cluster(infinity)) end)")
		}
		recordDowns(t, member)

		c.GoNode("go", harness.Quietly, forming(named("member", "a", "b", "odd")...))
		for _, b := range nodes[:2] {
			harness.EvalWithin(t, b, "{ok,true}", "{persistent_term:get(result, none), lists:member('member@127.0.0.1', nodes())}")
		}
		harness.Eval(t, odd, "none", "persistent_term:get(result, none)")
		harness.Eval(t, odd, "true", "erlang:set_cookie('member@127.0.0.1', %s)", harness.Cookie)
		harness.EvalWithin(t, odd, "ok", "persistent_term:get(result, none)")
		requireSteady(t, []*beam.Node{member})
	})
}

// A new worker runs the application without waiting. It doesn't pass for the cluster while the only member is paused.
func TestWorkerDoesNotPassForPausedMember(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		c.GoNode("go", harness.Quietly, forming(named("member", "worker", "new")...))
		member := c.start("member", "#{basename => go}")
		harness.Eval(t, member, "ok", "gonode_booter:await(shop, infinity)")
		harness.Eval(t, member, "yes", "global:register_name(billing, spawn(timer, sleep, [infinity]))")
		require.NoError(t, member.Stop())

		harness.Eval(t, c.Beam("worker"), "ok", "gonode_booter:boot(shop, fun() -> ok end)")
		b := c.start("new", "#{basename => go}")
		harness.EvalWithin(t, b, "['worker@127.0.0.1']", "nodes()")
		requireBootHoldup(t, b, "shop", "{waiting_for,['member@127.0.0.1']}")
		require.NoError(t, member.Cont())
		harness.Eval(t, b, "[billing]", "ok = gonode_booter:await(shop, infinity), global:registered_names()")
	})
}

// No Go node runs, so b can join only through a. That has to work once a has gone on, and not while a may still try again.
func TestNodeCountsAsWaitingUntilItGoesOn(t *testing.T) {
	const (
		retry = "Retry = fun() -> {error, _} = gonode_events:await_cluster(0), register(caller, self()), receive go_on -> ok end end, "
		stage = "persistent_term:get({gonode_events, await_cluster})"
	)
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		c := newAwaiting(cluster)
		a, b := c.start("a", "#{basename => go}"), c.start("b", "#{basename => go}")
		harness.Eval(t, b, "true", "net_kernel:connect_node('a@127.0.0.1')")
		a.Eval(t, retry+"spawn(fun() -> gonode_booter:boot(in_start, Retry) end)")
		harness.EvalWithin(t, a, "true", "is_pid(whereis(caller))")
		harness.Eval(t, b, "true", "{error, Reason} = gonode_booter:await(in_start, 500), gonode_events:is_gonode_failure(Reason)")
		a.Eval(t, "gonode_events_stage ! stray, caller ! go_on")
		harness.Eval(t, b, "ok", "gonode_booter:await(in_start, infinity)")
		harness.EvalWithin(t, a, "went_on", stage)

		t.Log("a task that has exited may be followed by another, even if start/2 has made a call too")
		for application, first := range map[string]string{"in_task": "ok", "in_both": "gonode_events:await_cluster(0)"} {
			harness.Eval(t, a, "ok", `gonode_booter:boot(%s, fun() -> %s,
				{_, Ref} = spawn_monitor(fun() -> gonode_events:await_cluster(0) end), receive {'DOWN', Ref, _, _, normal} -> ok end end)`,
				application, first)
			harness.Eval(t, b, "{error,no_forming_node}", "gonode_booter:await(%s, 500)", application)
			harness.Eval(t, a, "waiting", stage)
		}
	})
}
