package run

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
)

func TestCallAndEvalPrintResultsAndFailures(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		c.Beam("a")
		c.VerifyUsages([]harness.Usage{
			{"call prints the result", `call a@127.0.0.1 lists seq '[1, 3]'`, 0, "[1,2,3]\n"},
			{"call takes arguments in JSON", `call a@127.0.0.1 erlang tuple_size -i json '[{"$tuple":[1,2]}]'`, 0, "2\n"},
			{"call prints JSON", `call -o json --strings a@127.0.0.1 erlang system_info '[otp_release]'`, 0, `"result":"` + c.Release + `"`},
			{"an error is reported", `call a@127.0.0.1 erlang hd '[[]]'`, 7, "exception error: bad"},
			{"an unknown function is reported", `call a@127.0.0.1 no_such function`, 7, "exception error: undef"},
			{"an unknown function has a hint", `call a@127.0.0.1 lists seq '[1]'`, 7, "hint: the node exports no function with this name"},
			{"a throw is reported", `call a@127.0.0.1 erlang throw '[ball]'`, 7, "throw: ball"},
			{"an exit is reported", `call a@127.0.0.1 erlang exit '[done]'`, 7, "exit: done"},
			{"a crash of a linked process is reported", `eval a@127.0.0.1 -o json 'spawn_link(erlang, exit, [boom]), timer:sleep(infinity)'`, 7, "exit: boom"},
			{"a call without an answer ends", `call --timeout 500ms a@127.0.0.1 timer sleep '[60000]'`, 5, "500ms"},
			{"a module of Elixir is suggested", `call a@127.0.0.1 String upcase '["a"]'`, 7, "hint: the Elixir module is named Elixir.String"},
			{"the result is as expected", `call a@127.0.0.1 lists sum '[[1, 2]]' --expect 3`, 0, "3\n"},
			{"another result is exit code 6", `call a@127.0.0.1 lists sum '[[1, 2]]' --expect 4`, 6, "the result is not 4"},
			{"the arguments must be a list", `call a@127.0.0.1 lists seq '{1, 3}'`, 2, "list"},
			{"the arguments must be a term", `call a@127.0.0.1 lists seq '[1,'`, 2, "term"},

			{"eval prints the last value", `eval a@127.0.0.1 'X = 6, F = fun(Y) -> X * Y end, F(7). % done'`, 0, "42\n"},
			{"eval takes periods between expressions", `eval a@127.0.0.1 'X = 1. X + 1'`, 0, "2\n"},
			{"a syntax error is reported", `eval a@127.0.0.1 'foo('`, 2, "syntax error before"},
			{"an unterminated string is reported", `eval a@127.0.0.1 '"x'`, 2, "unterminated string"},
			{"an exception is reported", `eval a@127.0.0.1 '1 / 0'`, 7, "exception error: "},
			{"eval takes a long list", `eval --timeout 1m a@127.0.0.1 "length([$(seq -s, 1 12000)])"`, 0, "12000\n"},
			{"Elixir is explained", `eval a@127.0.0.1 'Node.list()'`, 2, "In Erlang, write 'Elixir.Node':list()"},
			{"variables aren't fetched", `eval --timeout 1m a@127.0.0.1 'Log = binary:copy(<<7>>, 140000000), byte_size(Log)'`, 0, "140000000\n"},
			{"nothing runs if a variable has no value", `eval a@127.0.0.1 'exit(done), X'`, 7, "unbound_var"},
		})
		printing := c.Gonode(`eval a@127.0.0.1 'io:format("hello ~s~n", ["you"]), 2'`)
		printing.Exits(0)
		require.Equal(t, "2\n", printing.Stdout.String(), "the value goes to standard output")
		require.Equal(t, "hello you\n", printing.StderrWithoutProgress("a@127.0.0.1"), "what the expression prints goes to standard error")
	})
}

func TestSendAndCastReachErlangProcesses(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		harness.Eval(t, a, "true", "is_pid(gonode_test:echo(server))")
		c.VerifyUsages([]harness.Usage{
			{"call --cast starts a process and prints its pid", `call --cast a@127.0.0.1 erlang send '[server, 1]'`, 0, "<a@127.0.0.1."},
			{"a message is sent", `send server@a@127.0.0.1 '{hi, 2}'`, 0, ""},
			{"a message in JSON is sent as a cast", `send --as cast server a@127.0.0.1 -i json '"x"'`, 0, ""},
			{"a call prints the reply", `send --as call server@a@127.0.0.1 ask`, 0, "ask\n"},
			{"an unknown name is reported", `send nobody@a@127.0.0.1 hi`, 3, "nobody"},
			{"a call to an unknown name is reported", `send --as call nobody@a@127.0.0.1 hi`, 3, "nobody"},
		})
		harness.EvalWithin(t, a, `[{cast,<<"x">>},{info,1},{info,{hi,2}}]`, "lists:sort(gen_server:call(server, seen))")
	})
}

// gonode call exits if it is interrupted or if the target node dies, and leaves no connection behind.
func TestCallExitsOnInterruptOrNodeDown(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		call := func() *harness.Program {
			p := c.Gonode("call --timeout 10m a@127.0.0.1 timer sleep '[600000]'")
			harness.EvalWithin(t, a, "1", "length(nodes(hidden))")
			return p
		}
		interrupted := call()
		require.NoError(t, interrupted.Cmd.Process.Signal(syscall.SIGINT))
		interrupted.Exits(1)
		harness.EvalWithin(t, a, "[]", "nodes(hidden)")

		orphaned := call()
		a.Kill()
		orphaned.Exits(3)
	})
}

// Consecutive commands get the same node name from the Erlang node, so that they don't fill its atom table.
func TestConsecutiveCommandsGetSameNodeName(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a := c.Beam("a")
		c.Gonode("ping a@127.0.0.1").Exits(0)
		harness.EvalWithin(t, a, "[]", "nodes(hidden)")
		harness.Eval(t, a, "true", "persistent_term:put(names, lists:sort(nodes(known))), true")
		for range 3 {
			for _, line := range []string{"ping a@127.0.0.1", "call a@127.0.0.1 erlang node", "wait a@127.0.0.1"} {
				c.Gonode(line).Exits(0)
				harness.EvalWithin(t, a, "[]", "nodes(hidden)")
			}
		}
		harness.Eval(t, a, "[]", "nodes(known) -- persistent_term:get(names)")
	})
}
