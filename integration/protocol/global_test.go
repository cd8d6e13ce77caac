package protocol

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
)

// Global names, locks and process groups must keep working between Erlang nodes while a Go node that doesn't use them is
// connected.
func TestConnectedGoNodeDoesNotDisturbGlobalOrPG(t *testing.T) {
	harness.BothWays(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		b := c.Beam("b")
		g := c.GoNode("go")
		harness.Eval(t, a, "ok", "{ok, P} = pg:start_link(), unlink(P), ok")
		harness.Eval(t, b, "ok", "{ok, P} = pg:start_link(), unlink(P), ok")
		harness.Connect(t, g, a, b)
		harness.Eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
		harness.VerifyInOneProcess(t, a, []harness.Claim{
			{"global synchronizes", "global:sync()", "ok"},
			{"a name is registered", "global:register_name(name, self())", "yes"},
			{"the other node knows the name", "rpc:call('b@127.0.0.1', global, whereis_name, [name]) =:= self()", "true"},
			{"the name is free again", "global:unregister_name(name), global:whereis_name(name)", "undefined"},
			{"a lock is held and released", "global:trans({lock, self()}, fun() -> done end)", "done"},
			{"a call to all nodes is answered by the Go node, too", "lists:sort(element(2, gen_server:multi_call([node() | nodes(connected)], nobody, hello)))", "['a@127.0.0.1','b@127.0.0.1','go@127.0.0.1']"},
			{"a process joins a group", "pg:join(group, self())", "ok"},
			{"the other node sees the member", "gonode_test:wait(fun() -> [self()] =:= rpc:call('b@127.0.0.1', pg, get_members, [group]) end)", "true"},
		})
		require.Equal(t, "a@127.0.0.1 b@127.0.0.1", harness.NodeNames(g))
		harness.RequireQuiet(t, a)
		harness.RequireQuiet(t, b)
	})
}

// A Go node that hangs, is killed or is partitioned must disturb global names and locks no more than an Erlang node
// would. While it hangs, it only delays the processes that request a lock from it.
func TestGlobalSurvivesGoNodeFailures(t *testing.T) {
	harness.BothWays(t, func(t *testing.T, c *harness.Cluster) {
		a, b := c.Beam("a"), c.Beam("b")
		process, kill := startGoProcess(c, "go")
		for _, node := range []string{"b@127.0.0.1", "go@127.0.0.1"} {
			harness.Eval(t, a, "pong", "net_adm:ping('%s')", node)
		}
		harness.Eval(t, b, "pong", "net_adm:ping('go@127.0.0.1')")
		harness.Eval(t, a, "ok", "global:sync()")
		register := func(name string) {
			t.Helper()
			harness.Eval(t, a, "yes", "global:register_name(%s, gonode_test:recorder(%[1]s))", name)
			harness.Eval(t, b, "true", "is_pid(global:whereis_name(%s))", name)
			harness.Eval(t, b, "ok", "global:sync()")
		}
		const lock = "global:trans({lock, self()}, fun() -> done end)"
		register("before")

		resume := harness.Suspend(t, process)
		register("while_it_hangs")
		harness.Eval(t, b, "true", "Pid = spawn(fun() -> receive go -> done = "+lock+" end end), register(waiting, Pid), go =:= (Pid ! go)")
		hang := 100 * time.Millisecond
		if needs.Asked("all") {
			hang = 8 * time.Second
		}
		time.Sleep(hang)
		if c.Visible {
			harness.Eval(t, b, "true", "is_pid(whereis(waiting))")
		} else { // nobody asks it for a lock
			harness.EvalWithin(t, b, "undefined", "whereis(waiting)")
		}
		resume()
		harness.EvalWithin(t, b, "undefined", "whereis(waiting)")

		harness.Eval(t, a, "true", "erlang:disconnect_node('b@127.0.0.1')")
		harness.EvalWithin(t, b, "['go@127.0.0.1']", "nodes(connected)")
		harness.EvalWithin(t, b, "undefined", "global:whereis_name(before)")
		harness.Eval(t, a, "pong", "net_adm:ping('b@127.0.0.1')")
		harness.EvalWithin(t, b, "true", "is_pid(global:whereis_name(before))")
		register("after_a_partition")

		kill()
		harness.Eval(t, b, "done", lock)
		register("after_it_was_killed")
	})
}
