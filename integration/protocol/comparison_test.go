package protocol

import (
	"context"
	"fmt"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/node"
)

// The kinds of servers that are compared.
const (
	genServer     = "gen_server"
	service       = "service"
	serialService = "service_with_one_worker"
	actor         = "actor"
)

// comparisons lists the scenarios in gonode_comparison.erl, with what they observe for a gen_server.
var comparisons = []struct {
	scenario, want string

	// If Go differs on purpose, why gives the reason, and except has the observations of the servers that differ.
	why    string
	except map[string]string
}{
	{scenario: "call", want: "1"},
	{scenario: "forwarded_call", want: "1"},
	{scenario: "forwarded_system_message", want: "status"},
	{scenario: "delegated_reply", want: "answer"},
	{scenario: "call_after_casts", want: "20"},
	{scenario: "stop_after_casts", want: "20"},
	{scenario: "get_state_after_casts", want: "20"},
	{scenario: "stop_from_third_node", want: "{shutdown,done}"},
	{scenario: "linked_process_exits", want: "answered"},
	{scenario: "kill", want: "killed"},
	{
		scenario: "get_status_after_cast", want: "write",
		why:    "sys:get_status shows a process that has a backlog",
		except: allInGo("system_message"),
	},
	{
		scenario: "terminate_after_cast", want: "write",
		why:    "the node acknowledges sys:terminate, and only the exit waits for the casts",
		except: allInGo("system_message"),
	},
	{
		scenario: "cast_calls_server", want: "failed",
		why:    "another worker can handle the call",
		except: map[string]string{service: "answered"},
	},
	{
		scenario: "crash", want: "[failed,failed]",
		why:    "a panic in a service only fails one call",
		except: map[string]string{service: "[failed,answered]", serialService: "[failed,answered]"},
	},
	{
		scenario: "suspend", want: "ok",
		why:    "Go processes can't be suspended",
		except: allInGo("{error,{unknown_system_msg,suspend}}"),
	},
}

func allInGo(observation string) map[string]string {
	return map[string]string{service: observation, serialService: observation, actor: observation}
}

// Each scenario involves three nodes: the caller's, the server's and a third one. It gets a server of its own.
func TestGoProcessesBehaveLikeGenServer(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		caller, third, host, g := c.Beam("caller"), c.Beam("third"), c.Beam("host"), c.GoNode("go")
		for _, row := range comparisons {
			for _, kind := range []string{genServer, service, serialService, actor} {
				t.Run(row.scenario+"/"+kind, func(t *testing.T) {
					name, on := row.scenario+"_"+kind, g.Name()
					switch kind {
					case genServer:
						harness.Eval(t, host, "ok", "gonode_comparison:start(%s)", name)
						on = host.Name()
					case service:
						serveComparison(t, g, name)
					case serialService:
						serveComparison(t, g, name, node.Workers(1))
					case actor:
						spawnComparison(t, g, name)
					}
					want, differs := row.except[kind]
					if !differs {
						want = row.want
					}
					got := caller.Eval(t, fmt.Sprintf("gonode_comparison:run(%s, {%s, '%s'}, '%s')", row.scenario, name, on, third.Name()))
					require.Equal(t, want, got, row.why)
				})
			}
		}
	})
}

// comparedServer is the Go equivalent of the server in gonode_comparison.erl. Services and actors fill in the fields.
type comparedServer struct {
	self gen.PID
	send func(to, message any) error
	call func(to, request any) (any, error)
}

func (s comparedServer) perform(request etf.Tuple) (any, error) {
	arg := request[1]
	switch request[0] {
	case gen.Atom("echo"):
		return arg, nil
	case gen.Atom("self"):
		return s.self, nil
	case gen.Atom("write"):
		time.Sleep(2 * time.Millisecond)
		return nil, s.send(arg, gen.Atom("written"))
	case gen.Atom("ask"):
		return s.call(arg, gen.Atom("question"))
	case gen.Atom("reenter"):
		outcome := gen.Atom("answered")
		if _, err := s.call(s.self, etf.Tuple{gen.Atom("echo"), 1}); err != nil {
			outcome = "failed"
		}
		return nil, s.send(arg, etf.Tuple{gen.Atom("reentered"), outcome})
	}
	panic("crash")
}

func serveComparison(t *testing.T, g *node.Node, name string, opts ...node.ServeOption) {
	t.Helper()
	handle := func(ctx context.Context, request etf.Tuple) (any, error) {
		self, err := g.Whereis(ctx, g.Name(), name)
		if err != nil {
			return nil, err
		}
		return comparedServer{
			self: self,
			send: func(to, message any) error { return g.Send(ctx, to, message) },
			call: func(to, request any) (reply any, err error) {
				err = g.Call(ctx, to, request, &reply)
				return reply, err
			},
		}.perform(request)
	}
	onMessage := node.OnMessage(func(ctx context.Context, request etf.Tuple) {
		_, _ = handle(ctx, request) // the scenario notices a failure
	})
	require.NoError(t, node.Serve(g, name, handle, append(opts, onMessage)...))
}

// spawnComparison starts an actor that traps exits and has a parent, like the child of a supervisor.
func spawnComparison(t *testing.T, g *node.Node, name string) {
	t.Helper()
	perform := func(a *harness.Actor, request etf.Tuple) (any, error) {
		call := func(to, request any) (any, error) {
			return a.CallWithTimeout(to, request, int(harness.Patience.Seconds()))
		}
		return comparedServer{self: a.PID(), send: a.Send, call: call}.perform(request)
	}
	child := &harness.Actor{
		OnInit: func(a *harness.Actor) { a.SetTrapExit(true) },
		OnMessage: func(a *harness.Actor, message any) (err error) {
			if request, ok := message.(etf.Tuple); ok {
				_, err = perform(a, request)
			}
			return err
		},
		OnCall: func(a *harness.Actor, _ gen.PID, _ gen.Ref, request any) (any, error) {
			reply, err := perform(a, request.(etf.Tuple))
			return etf.Tuple{gen.Atom("ok"), reply}, err
		},
	}
	var err error
	harness.InActor(t, g, func(parent *harness.Actor) {
		_, err = parent.SpawnRegister(gen.Atom(name), func() gen.ProcessBehavior { return child }, gen.ProcessOptions{})
	})
	require.NoError(t, err)
}
