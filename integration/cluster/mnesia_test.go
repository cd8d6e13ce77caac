package cluster

import (
	"testing"

	"gonode/integration/beam"
	"gonode/integration/harness"
)

// A node that can't connect to one member must stay out. If its Mnesia dialed the other one, global would disconnect the two members.
func TestMnesiaAfterAwaitClusterDisconnectsNoMemberBesideBlockedPair(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, cluster *harness.Cluster) {
		const boot = `spawn(fun() -> gonode_booter:boot(shop, fun() ->
			ok = gonode_events:await_cluster(infinity),
			ok = mnesia:start(),
			{ok, _} = mnesia:change_config(extra_db_nodes, ['a@127.0.0.1', 'b@127.0.0.1']),
			ok
		end) end)`
		const replicas = "mnesia:system_info(is_running) =:= yes andalso length(mnesia:system_info(running_db_nodes))"
		c := newAwaiting(cluster)
		members := []*beam.Node{c.start("a", "#{basename => go}"), c.start("b", "#{basename => go}")}
		former := c.GoNode("go", harness.Quietly, forming(named("a", "b", "new")...))
		for _, b := range members {
			b.Eval(t, boot)
			harness.EvalWithin(t, b, "true", "lists:keymember(shop, 1, application:which_applications())")
			recordDowns(t, b)
		}

		harness.Shutdown(t, former) // until the new node has its wrong cookie, for which OTP 23 has no flag
		blocked := c.start("new", "#{basename => go}")
		harness.Eval(t, blocked, "true", "erlang:set_cookie('b@127.0.0.1', wrong)")
		c.GoNode("go", harness.Quietly, forming(named("a", "b", "new")...))
		blocked.Eval(t, boot)
		requireHoldup(t, blocked, "{waiting_for,['b@127.0.0.1']}")
		requireSteady(t, members)
		harness.Eval(t, blocked, "false", replicas)

		harness.Eval(t, blocked, "true", "erlang:set_cookie('b@127.0.0.1', %s)", harness.Cookie)
		harness.EvalWithin(t, blocked, "3", replicas)
		for _, b := range members {
			harness.Eval(t, b, "[]", "gonode_test:downs()")
		}
	})
}
