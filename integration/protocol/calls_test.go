package protocol

import (
	"context"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/node"
)

// The call functions of gen_server and gen_statem must get replies from an actor, from an actor that delegates the reply
// to another actor, and from a mailbox.
func TestGoProcessesAnswerErlangCalls(t *testing.T) {
	harness.BothWays(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go")
		harness.Spawn(t, g, "actor", &harness.Actor{OnCall: func(*harness.Actor, gen.PID, gen.Ref, any) (any, error) { return gen.Atom("answer"), nil }})
		spawnDelegator(t, g, "delegator")
		answerCalls(t, g, "mailbox")
		for _, name := range []string{"actor", "delegator", "mailbox"} {
			for _, call := range []string{
				"gen_server:call(Server, x)",
				"gen_server:call(Server, x, infinity)",
				"{reply, Answer} = gen_server:wait_response(gen_server:send_request(Server, x), 30000), Answer",
				"{[{'go@127.0.0.1', Answer}], ['b@127.0.0.1']} = gen_server:multi_call([node(), 'go@127.0.0.1'], Name, x), Answer",
				"gen_statem:call(Server, x)",
				"gen_statem:call(Server, x, {clean_timeout, 30000})",
			} {
				harness.Eval(t, b, "answer", "Name = %s, Server = {Name, 'go@127.0.0.1'}, %s", name, call)
			}
		}
		harness.SpawnServer(t, g, "server")
		harness.Verify(t, b, []harness.Claim{
			{"a call reaches a pid", "gen_server:call(gen_server:call({server, 'go@127.0.0.1'}, pid), x)", "{echo,x}"},
			{"a call to an unknown name fails at once",
				"try gen_server:call({nobody, 'go@127.0.0.1'}, x, infinity) catch exit:{Why, _} -> Why end", "noproc"},
		})
		got := harness.SpawnSink(t, g, "sink")
		harness.Eval(t, b, "ok", "gen_server:cast({sink, 'go@127.0.0.1'}, x)")
		require.Equal(t, gen.Atom("x"), harness.Receive(t, got))
		harness.RequireQuiet(t, b)
	})
}

// pendingCall is a call that has not been replied to yet.
type pendingCall struct {
	from gen.PID
	ref  gen.Ref
}

// spawnDelegator starts an actor that passes each call to another actor, which answers it.
func spawnDelegator(t *testing.T, g *node.Node, name gen.Atom) {
	t.Helper()
	responder := harness.Spawn(t, g, "", &harness.Actor{OnMessage: func(a *harness.Actor, message any) error {
		call := message.(pendingCall)
		return a.SendResponse(call.from, call.ref, gen.Atom("answer"))
	}})
	harness.Spawn(t, g, name, &harness.Actor{OnCall: func(a *harness.Actor, from gen.PID, ref gen.Ref, _ any) (any, error) {
		return nil, a.Send(responder, pendingCall{from, ref}) // nil means that there is no reply yet
	}})
}

// answerCalls creates a mailbox, and answers calls to it until the test ends.
func answerCalls(t *testing.T, g *node.Node, name string) {
	t.Helper()
	m, err := g.Mailbox(name)
	require.NoError(t, err)
	t.Cleanup(m.Close)
	go func() {
		for {
			message, err := m.Receive(t.Context())
			if err != nil {
				return
			}
			if err := message.Body.(*node.Request).Reply(gen.Atom("answer")); err != nil {
				t.Error(err)
			}
		}
	}()
}

func TestReplyAfterTimeoutFailsAndIsNotDelivered(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go")
		harness.Connect(t, g, b) // connect first: if the call times out while connecting, the Go node isn't notified
		late := make(chan error, 1)
		var call pendingCall
		harness.Spawn(t, g, "slow", &harness.Actor{
			OnCall: func(_ *harness.Actor, from gen.PID, ref gen.Ref, _ any) (any, error) {
				call = pendingCall{from, ref}
				return nil, nil
			},
			OnMessage: func(a *harness.Actor, caller any) error {
				late <- a.SendResponse(call.from, call.ref, gen.Atom("late"))
				return a.Send(caller, gen.Atom("next"))
			},
		})
		harness.Eval(t, b, "{timeout,next}", "Server = {slow, 'go@127.0.0.1'}, "+
			"Error = try gen_server:call(Server, x, 20) catch exit:{Why, _} -> Why end, "+
			"Server ! self(), {Error, receive Message -> Message after 30000 -> nothing end}")
		require.Error(t, <-late)
		harness.RequireQuiet(t, b)
	})
}

// TestGoCallsErlangProcesses shows that Go code and Go actors can call Erlang processes, and that a call fails at once
// if it can't be answered.
func TestGoCallsErlangProcesses(t *testing.T) {
	harness.BothWays(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go")
		m, err := g.Mailbox("")
		require.NoError(t, err)
		defer m.Close()
		server := gen.ProcessID{Name: "server", Node: gen.Atom(b.Name())}
		for caller, call := range map[string]func(to, request any) (answer any, err error){
			"Node.Call": func(to, request any) (answer any, err error) {
				err = g.Call(harness.Context(t), to, request, &answer)
				return answer, err
			},
			"Mailbox.Call": func(to, request any) (answer any, err error) {
				err = m.Call(harness.Context(t), to, request, &answer)
				return answer, err
			},
			"Process.Call": func(to, request any) (answer any, err error) {
				harness.InActor(t, g, func(a *harness.Actor) { answer, err = a.CallWithTimeout(to, request, int(harness.Patience.Seconds())) })
				return answer, err
			},
		} {
			harness.Eval(t, b, "true", "is_pid(gonode_test:echo(server))")
			answer, err := call(server, etf.Tuple{gen.Atom("x"), 1})
			require.NoError(t, err, caller)
			require.Equal(t, etf.Tuple{gen.Atom("x"), int64(1)}, answer, caller)
			for _, test := range []struct {
				failure string
				to      gen.ProcessID
				request any
				want    string
			}{
				{"the server ends", server, etf.Tuple{gen.Atom("exit"), etf.Tuple{gen.Atom("my"), gen.Atom("reason")}}, "{my,reason}"},
				{"there is no such process", server, gen.Atom("x"), "noproc"},
				{"there is no such node", gen.ProcessID{Name: "server", Node: "nowhere@127.0.0.1"}, gen.Atom("x"), "noconnection"},
			} {
				_, err := call(test.to, test.request)
				require.Error(t, err)
				require.Equal(t, test.want, harness.ReasonOf(err), "%s, %s", caller, test.failure)
			}
		}
	})
}

// Calls and RPCs that Go code has canceled must leave no links or monitors on the Erlang node, and cause no late messages.
func TestCanceledCallsLeaveNothingBehind(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), c.GoNode("go")
		harness.Connect(t, g, b)
		harness.Eval(t, b, "true", "is_pid(gonode_test:echo(server))")
		m, err := g.Mailbox("box")
		require.NoError(t, err)
		defer m.Close()

		require.NoError(t, b.Stop())
		for what, do := range map[string]func(context.Context) error{
			"a call": func(ctx context.Context) error {
				return m.Call(ctx, gen.ProcessID{Name: "server", Node: gen.Atom(b.Name())}, gen.Atom("x"), nil)
			},
			"an RPC": func(ctx context.Context) error {
				return g.RPC(ctx, b.Name(), "timer", "sleep", nil, gen.Atom("infinity"))
			},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
			defer cancel()
			require.ErrorIs(t, do(ctx), context.DeadlineExceeded, what)
		}
		require.NoError(t, b.Cont())

		// The RPC's process is still sleeping, but it has no links or monitors.
		harness.EvalWithin(t, b, "[{[],[]}]", "[{Links, Monitors} || Pid <- processes(), "+
			"[{_, {timer, sleep, 1}}, {_, Links}, {_, Monitors}] <- [process_info(Pid, [current_function, links, monitored_by])]]")
		harness.EvalWithin(t, b, "{monitored_by,[]}", "process_info(whereis(server), monitored_by)")
		harness.Eval(t, b, "next", "{box, 'go@127.0.0.1'} ! next")
		require.Equal(t, gen.Atom("next"), harness.Next(t, m), "there are no late messages")
		harness.RequireQuiet(t, b)
	})
}
