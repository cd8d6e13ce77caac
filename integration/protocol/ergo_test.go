package protocol

import (
	"errors"
	"fmt"
	"log/slog"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/node"
)

// Every method of these interfaces has exactly one entry in localMethods, unsupportedMethods, warningMethods or
// effects.
var ergoInterfaces = []reflect.Type{
	reflect.TypeFor[gen.Process](), reflect.TypeFor[gen.Node](), reflect.TypeFor[gen.Network](), reflect.TypeFor[gen.RemoteNode](),
}

// localMethods never involve another node. Ergo's own tests cover them.
var localMethods = slices.Concat(
	methodsOf("Process", `Name PID Leader Parent Uptime State Log Info MetaInfo Mailbox Behavior Forward Inspect InspectMeta
		Spawn SpawnRegister SpawnMeta SendExitMeta SendExitMetaAfter RegisterName UnregisterName EnvList SetEnv Env EnvDefault
		DeleteAlias Aliases RegisterEvent UnregisterEvent SendEvent Events SendPriority SetSendPriority ImportantDelivery`),
	// These remove links and monitors that can only have local targets.
	methodsOf("Process", `UnlinkAlias DemonitorAlias UnlinkEvent DemonitorEvent`),
	// These are hints for Ergo's own protocol. Erlang distribution never compresses messages, and always keeps their
	// order.
	methodsOf("Process", `Compression SetCompression CompressionType SetCompressionType CompressionLevel SetCompressionLevel
		CompressionThreshold SetCompressionThreshold KeepNetworkOrder SetKeepNetworkOrder`),
	methodsOf("Node", `IsAlive Uptime Version FrameworkVersion Info Commercial Creation CertManager Security Cron SetCTRLC
		EnvList SetEnv Env EnvDefault Spawn SpawnRegister RegisterName UnregisterName Kill Inspect InspectMeta MetaInfo
		ProcessInfo ProcessList ProcessListShortInfo ProcessName ProcessPID ProcessState SendEvent RegisterEvent UnregisterEvent
		ApplicationLoad ApplicationInfo ApplicationProcessList ApplicationProcessListShortInfo ApplicationUnload ApplicationStart
		ApplicationStartTemporary ApplicationStartTransient ApplicationStartPermanent ApplicationStop ApplicationStopForce
		ApplicationStopWithTimeout Applications ApplicationsRunning MakeRefWithDeadline Log LogLevelProcess SetLogLevelProcess
		LogLevelMeta SetLogLevelMeta Loggers LoggerAddPID LoggerAdd LoggerDeletePID LoggerDelete LoggerLevels`),
)

// unsupportedMethods return gen.ErrUnsupported immediately if their target is on another node.
var unsupportedMethods = slices.Concat(
	methodsOf("Process", `RemoteSpawn RemoteSpawnRegister CallAlias LinkAlias MonitorAlias LinkEvent MonitorEvent`),
	methodsOf("Node", `NetworkStart NetworkStop CallAlias`),
	methodsOf("Network", `SetCookie Acceptors GetNodeWithRoute AddRoute RemoveRoute Route AddProxyRoute RemoveProxyRoute ProxyRoute
		EnableSpawn DisableSpawn EnableApplicationStart DisableApplicationStart`),
	methodsOf("RemoteNode", `Spawn SpawnRegister ApplicationStart ApplicationStartTemporary ApplicationStartTransient
		ApplicationStartPermanent ApplicationInfo`),
)

// warningMethods are unsupported too, but can't return an error, so they log a warning.
var warningMethods = slices.Concat(
	methodsOf("Network", `SetMaxMessageSize SetNetworkFlags RegisterProto RegisterHandshake`),
	methodsOf("RemoteNode", `Uptime Version`),
)

func methodsOf(iface, names string) (methods []string) {
	for name := range strings.FieldsSeq(names) {
		methods = append(methods, iface+"."+name)
	}
	return methods
}

// effects maps each method that works with an Erlang node to a function that checks its effect.
var effects = map[string]func(*ergoCase){
	"Process.Send":             sends(func(c *ergoCase) error { return c.actor.Send(c.pid, hello) }),
	"Process.SendPID":          sends(func(c *ergoCase) error { return c.actor.SendPID(c.pid, hello) }),
	"Process.SendProcessID":    sends(func(c *ergoCase) error { return c.actor.SendProcessID(c.name, hello) }),
	"Process.SendWithPriority": sends(func(c *ergoCase) error { return c.actor.SendWithPriority(c.pid, hello, high) }),
	"Process.SendAfter":        sends(func(c *ergoCase) error { return errorOf(c.actor.SendAfter(c.pid, hello, 1)) }),
	"Process.SendWithPriorityAfter": sends(func(c *ergoCase) error {
		return errorOf(c.actor.SendWithPriorityAfter(c.pid, hello, high, 1))
	}),
	"Node.Send":             sends(func(c *ergoCase) error { return c.node.Send(c.name, hello) }),
	"Node.SendWithPriority": sends(func(c *ergoCase) error { return c.node.SendWithPriority(c.pid, hello, high) }),

	"Process.SendAlias": func(c *ergoCase) {
		send := func(c *ergoCase) error { return c.actor.SendAlias(c.alias, hello) }
		if c.hasAliases() {
			sends(send)(c)
		} else {
			require.Error(c.T, c.inActor(send))
		}
	},

	"Process.CreateAlias": func(c *ergoCase) {
		require.NoError(c.T, c.inActor(func(c *ergoCase) error {
			alias, err := c.actor.CreateAlias()
			return errors.Join(err, c.actor.Send(c.pid, alias))
		}))
		harness.EvalWithin(c.T, c.b, "true", "[Alias] = gonode_test:await(%s, 1, 30000), is_reference(Alias)", c.name.Name)
		if c.hasAliases() {
			harness.Eval(c.T, c.b, "hello", "hd(gonode_test:recorded(%s)) ! hello", c.name.Name)
			require.Equal(c.T, hello, harness.Receive(c.T, c.messages))
		}
	},

	"Process.SendImportant": confirms(func(c *ergoCase, to any) error { return c.actor.SendImportant(to, hello) }),
	"Process.SetImportantDelivery": confirms(func(c *ergoCase, to any) error {
		_ = c.actor.SetImportantDelivery(true)
		return c.actor.Send(to, hello)
	}),

	"Process.SendExit":      kills(func(c *ergoCase) error { return c.actor.SendExit(c.pid, boom) }),
	"Process.SendExitAfter": kills(func(c *ergoCase) error { return errorOf(c.actor.SendExitAfter(c.pid, boom, 1)) }),
	"Node.SendExit":         kills(func(c *ergoCase) error { return c.node.SendExit(c.pid, boom) }),

	"Process.Call":             calls(func(c *ergoCase) (any, error) { return c.actor.Call(c.echo, hello) }),
	"Process.CallWithTimeout":  calls(func(c *ergoCase) (any, error) { return c.actor.CallWithTimeout(c.echo, hello, 30) }),
	"Process.CallWithPriority": calls(func(c *ergoCase) (any, error) { return c.actor.CallWithPriority(c.echo, hello, high) }),
	"Process.CallImportant":    calls(func(c *ergoCase) (any, error) { return c.actor.CallImportant(c.echo, hello) }),
	"Process.CallPID":          calls(func(c *ergoCase) (any, error) { return c.actor.CallPID(c.echo, hello, 30) }),
	"Process.CallProcessID":    calls(func(c *ergoCase) (any, error) { return c.actor.CallProcessID(c.named("echo"), hello, 30) }),
	"Node.Call":                calls(func(c *ergoCase) (any, error) { return c.node.Call(c.echo, hello) }),
	"Node.CallWithTimeout":     calls(func(c *ergoCase) (any, error) { return c.node.CallWithTimeout(c.echo, hello, 30) }),
	"Node.CallWithPriority":    calls(func(c *ergoCase) (any, error) { return c.node.CallWithPriority(c.echo, hello, high) }),
	"Node.CallImportant":       calls(func(c *ergoCase) (any, error) { return c.node.CallImportant(c.echo, hello) }),
	"Node.CallPID":             calls(func(c *ergoCase) (any, error) { return c.node.CallPID(c.echo, hello, 30) }),
	"Node.CallProcessID":       calls(func(c *ergoCase) (any, error) { return c.node.CallProcessID(c.named("echo"), hello, 30) }),

	"Process.SendResponse":               responds(gen.Process.SendResponse, any(hello), "hello"),
	"Process.SendResponseImportant":      responds(gen.Process.SendResponseImportant, any(hello), "hello"),
	"Process.SendResponseError":          responds(gen.Process.SendResponseError, error(boom), "{error,boom}"),
	"Process.SendResponseErrorImportant": responds(gen.Process.SendResponseErrorImportant, error(boom), "{error,boom}"),

	"Process.Link":             watches(func(c *ergoCase) error { return c.actor.Link(c.pid) }, gen.MessageExitPID{}),
	"Process.LinkPID":          watches(func(c *ergoCase) error { return c.actor.LinkPID(c.pid) }, gen.MessageExitPID{}),
	"Process.LinkProcessID":    watches(func(c *ergoCase) error { return c.actor.LinkProcessID(c.name) }, gen.MessageExitProcessID{}),
	"Process.Monitor":          watches(func(c *ergoCase) error { return c.actor.Monitor(c.pid) }, gen.MessageDownPID{}),
	"Process.MonitorPID":       watches(func(c *ergoCase) error { return c.actor.MonitorPID(c.pid) }, gen.MessageDownPID{}),
	"Process.MonitorProcessID": watches(func(c *ergoCase) error { return c.actor.MonitorProcessID(c.name) }, gen.MessageDownProcessID{}),
	"Process.LinkNode":         watchesNode(gen.Process.LinkNode, gen.MessageExitNode{Name: erlangNode}),
	"Process.MonitorNode":      watchesNode(gen.Process.MonitorNode, gen.MessageDownNode{Name: erlangNode}),

	"Process.Unlink":    cancels(func(c *ergoCase) error { return errors.Join(c.actor.Link(c.pid), c.actor.Unlink(c.pid)) }),
	"Process.UnlinkPID": cancels(func(c *ergoCase) error { return errors.Join(c.actor.Link(c.pid), c.actor.UnlinkPID(c.pid)) }),
	"Process.UnlinkProcessID": cancels(func(c *ergoCase) error {
		return errors.Join(c.actor.Link(c.name), c.actor.UnlinkProcessID(c.name))
	}),
	"Process.UnlinkNode": cancels(func(c *ergoCase) error {
		return errors.Join(c.actor.LinkNode(erlangNode), c.actor.UnlinkNode(erlangNode))
	}),
	"Process.Demonitor":    cancels(func(c *ergoCase) error { return errors.Join(c.actor.Monitor(c.pid), c.actor.Demonitor(c.pid)) }),
	"Process.DemonitorPID": cancels(func(c *ergoCase) error { return errors.Join(c.actor.Monitor(c.pid), c.actor.DemonitorPID(c.pid)) }),
	"Process.DemonitorProcessID": cancels(func(c *ergoCase) error {
		return errors.Join(c.actor.Monitor(c.name), c.actor.DemonitorProcessID(c.name))
	}),
	"Process.DemonitorNode": cancels(func(c *ergoCase) error {
		return errors.Join(c.actor.MonitorNode(erlangNode), c.actor.DemonitorNode(erlangNode))
	}),

	"Node.Stop":      stops(gen.Node.Stop),
	"Node.StopForce": stops(gen.Node.StopForce),
	"Node.Wait": stops(func(n gen.Node) {
		go n.Stop() // exits when the node has stopped
		n.Wait()
	}),
	"Node.WaitWithTimeout": stops(func(n gen.Node) {
		go n.Stop() // exits when the node has stopped
		if n.WaitWithTimeout(harness.Patience) == gen.ErrNodeTerminated {
			n.Wait() // Stop finished first
		}
	}),

	"Process.Node": func(c *ergoCase) { require.Same(c.T, c.g.Runtime(), c.node) },
	"Node.Name":    func(c *ergoCase) { harness.Eval(c.T, c.b, c.node.Name().String(), "hd(nodes(connected))") },
	"Node.PID":     belongsToGoNode(func(n gen.Node) any { return n.PID() }),
	"Node.MakeRef": belongsToGoNode(func(n gen.Node) any { return n.MakeRef() }),

	"Node.Network":  listsErlangNode(func(n gen.Network) ([]gen.Atom, error) { return n.Nodes(), nil }),
	"Network.Nodes": listsErlangNode(func(n gen.Network) ([]gen.Atom, error) { return n.Nodes(), nil }),
	"Network.Info": listsErlangNode(func(n gen.Network) ([]gen.Atom, error) {
		info, err := n.Info()
		return info.Nodes, err
	}),
	"Network.Registrar": listsErlangNode(func(n gen.Network) ([]gen.Atom, error) {
		registrar, err := n.Registrar()
		if err != nil {
			return nil, err
		}
		return registrar.Nodes()
	}),
	"Network.Node": func(c *ergoCase) {
		require.NoError(c.T, errorOf(c.node.Network().Node(erlangNode)))
		c.g.Disconnect(c.b.Name())
		require.Same(c.T, gen.ErrNoConnection, errorOf(c.node.Network().Node(erlangNode)))
	},
	"Network.GetNode": func(c *ergoCase) {
		c.g.Disconnect(c.b.Name())
		require.NoError(c.T, errorOf(c.node.Network().GetNode(erlangNode)))
		require.Len(c.T, c.g.Nodes(), 1)
		require.Same(c.T, gen.ErrNoRoute, errorOf(c.node.Network().GetNode("missing@127.0.0.1")))
	},
	"Network.Cookie": func(c *ergoCase) {
		harness.Eval(c.T, c.b, "true", "erlang:get_cookie() =:= '%s'", c.node.Network().Cookie())
	},
	"Network.MaxMessageSize": func(c *ergoCase) { require.Equal(c.T, node.DefaultMaxFrame(), c.node.Network().MaxMessageSize()) },
	"Network.NetworkFlags": func(c *ergoCase) {
		require.Equal(c.T, gen.NetworkFlags{Enable: true, EnableImportantDelivery: true}, c.node.Network().NetworkFlags())
	},
	"Network.Mode": func(c *ergoCase) { // enabled means that the node accepts connections
		require.Equal(c.T, gen.NetworkModeEnabled, c.node.Network().Mode())
		c.g.Disconnect(c.b.Name())
		harness.EvalWithin(c.T, c.b, "pong", "net_adm:ping('%s')", c.g.Name())
	},

	"RemoteNode.Name": func(c *ergoCase) { harness.Eval(c.T, c.b, c.remote.Name().String(), "node()") },
	"RemoteNode.Creation": func(c *ergoCase) {
		harness.Eval(c.T, c.b, fmt.Sprint(c.remote.Creation()), "erlang:system_info(creation)")
	},
	"RemoteNode.ConnectionUptime": func(c *ergoCase) {
		harness.Eventually(c.T, "the connection is a second old", func() bool { return c.remote.ConnectionUptime() > 0 })
		require.LessOrEqual(c.T, float64(c.remote.ConnectionUptime()), time.Since(c.g.Nodes()[0].Since).Seconds())
	},
	"RemoteNode.Info": func(c *ergoCase) {
		before := c.remote.Info()
		require.NoError(c.T, errorOf(c.node.CallPID(c.echo, make([]byte, 1000), 30)))
		require.Equal(c.T, erlangNode, before.Node)
		require.Greater(c.T, c.remote.Info().BytesIn, before.BytesIn+1000)
	},
	"RemoteNode.Disconnect": func(c *ergoCase) {
		c.remote.Disconnect()
		harness.EvalWithin(c.T, c.b, "[]", "nodes(connected)")
	},
}

const (
	erlangNode gen.Atom = "b@127.0.0.1"
	hello      gen.Atom = "hello"
	high                = gen.MessagePriorityHigh
)

var boom = &node.ExitReason{Term: gen.Atom("boom")}

func errorOf[T any](_ T, err error) error { return err }

func sends(send func(*ergoCase) error) func(*ergoCase) {
	return func(c *ergoCase) {
		require.NoError(c.T, c.inActor(send))
		harness.EvalWithin(c.T, c.b, "[hello]", "gonode_test:recorded(%s)", c.name.Name)
	}
}

// confirms checks an "important" send, which is Ergo's term for one that reports whether the message was delivered.
func confirms(send func(c *ergoCase, to any) error) func(*ergoCase) {
	return func(c *ergoCase) {
		sendTo := func(to any) error { return c.inActor(func(c *ergoCase) error { return send(c, to) }) }
		require.NoError(c.T, errors.Join(sendTo(c.pid), sendTo(c.name)))
		harness.Eval(c.T, c.b, "[hello,hello]", "gonode_test:recorded(%s)", c.name.Name)
		if c.hasAliases() {
			require.NoError(c.T, sendTo(c.alias))
			harness.Eval(c.T, c.b, "[hello,hello,hello]", "gonode_test:recorded(%s)", c.name.Name)
		}
		harness.Eval(c.T, c.b, "boom", "Ref = monitor(process, %[1]s), exit(whereis(%[1]s), boom), gonode_test:down(Ref)", c.name.Name)
		require.Same(c.T, gen.ErrProcessUnknown, sendTo(c.pid))
		require.Same(c.T, gen.ErrProcessUnknown, sendTo(c.name))
	}
}

func kills(exit func(*ergoCase) error) func(*ergoCase) {
	return func(c *ergoCase) {
		require.NoError(c.T, c.inActor(exit))
		harness.EvalWithin(c.T, c.b, "undefined", "whereis(%s)", c.name.Name)
	}
}

func calls(call func(*ergoCase) (any, error)) func(*ergoCase) {
	return func(c *ergoCase) {
		var reply any
		require.NoError(c.T, c.inActor(func(c *ergoCase) (err error) { reply, err = call(c); return err }))
		require.Equal(c.T, etf.Tuple{gen.Atom("echo"), hello}, reply)
	}
}

func responds[T any](respond func(gen.Process, gen.PID, gen.Ref, T) error, response T, want string) func(*ergoCase) {
	return func(c *ergoCase) {
		result := make(chan any, 1)
		harness.Spawn(c.T, c.g, c.name.Name, &harness.Actor{OnCall: func(a *harness.Actor, from gen.PID, ref gen.Ref, _ any) (any, error) {
			result <- respond(a, from, ref, response)
			return nil, nil
		}})
		harness.Eval(c.T, c.b, want, "gen_server:call({%s, '%s'}, hello, 30000)", c.name.Name, c.g.Name())
		require.Nil(c.T, harness.Receive(c.T, result))
	}
}

// watches checks that a link or monitor reports the exit of a process with a message of the same type as want.
func watches(watch func(*ergoCase) error, want any) func(*ergoCase) {
	return func(c *ergoCase) {
		require.NoError(c.T, c.inActor(watch))
		require.NoError(c.T, c.node.SendExit(c.pid, boom))
		message := harness.Receive(c.T, c.messages)
		require.IsType(c.T, want, message)
		require.Equal(c.T, boom, reflect.ValueOf(message).FieldByName("Reason").Interface())
	}
}

func watchesNode(watch func(gen.Process, gen.Atom) error, want any) func(*ergoCase) {
	return func(c *ergoCase) {
		require.NoError(c.T, c.inActor(func(c *ergoCase) error { return watch(c.actor, erlangNode) }))
		c.g.Disconnect(c.b.Name())
		require.Equal(c.T, want, harness.Receive(c.T, c.messages))
	}
}

// cancels checks that nothing is left of a link or monitor after it was removed.
func cancels(addAndRemove func(*ergoCase) error) func(*ergoCase) {
	return func(c *ergoCase) {
		require.NoError(c.T, c.inActor(addAndRemove))
		require.NoError(c.T, errorOf(c.g.Ping(harness.Context(c.T), c.b.Name())))
		harness.EvalWithin(c.T, c.b, "{monitored_by,[]}", "process_info(whereis(%s), monitored_by)", c.name.Name)
		c.g.Disconnect(c.b.Name())
		require.NoError(c.T, c.node.Send(c.actor.PID(), hello))
		require.Equal(c.T, hello, harness.Receive(c.T, c.messages))
	}
}

func stops(stop func(gen.Node)) func(*ergoCase) {
	return func(c *ergoCase) {
		g := c.cluster.GoNode(string(c.name.Name), harness.Quietly, func(cfg *node.Config) { cfg.Hidden = true })
		require.NoError(c.T, errorOf(g.Ping(harness.Context(c.T), c.b.Name())))
		stop(g.Runtime())
		require.EqualError(c.T, g.Health(), "the node has stopped")
		harness.EvalWithin(c.T, c.b, "false", "lists:member('%s', nodes(hidden))", g.Name())
	}
}

func belongsToGoNode(identifier func(gen.Node) any) func(*ergoCase) {
	return func(c *ergoCase) {
		var owner string
		require.NoError(c.T, c.g.RPC(harness.Context(c.T), c.b.Name(), "erlang", "node", &owner, identifier(c.node)))
		require.Equal(c.T, c.g.Name(), owner)
	}
}

func listsErlangNode(list func(gen.Network) ([]gen.Atom, error)) func(*ergoCase) {
	return func(c *ergoCase) {
		nodes, err := list(c.node.Network())
		require.NoError(c.T, err)
		require.Equal(c.T, []gen.Atom{erlangNode}, nodes)
		c.g.Disconnect(c.b.Name())
		nodes, err = list(c.node.Network())
		require.NoError(c.T, err)
		require.Empty(c.T, nodes)
	}
}

// ergoCase is the fixture for checking one method: a new actor, and a new process on the connected Erlang node.
type ergoCase struct {
	*testing.T
	cluster *harness.Cluster
	g       *node.Node
	b       *beam.Node
	echo    gen.PID // replies {echo, Request} to calls

	actor    *harness.Actor // traps exits
	messages chan any       // the messages that the actor has received
	node     gen.Node       // the node, as returned by the actor's Node method
	remote   gen.RemoteNode

	// Three ways to address the Erlang process, which records the messages that it receives.
	pid   gen.PID
	name  gen.ProcessID
	alias gen.Alias
}

// prepare returns a copy of c with a new actor and a new Erlang process.
func (c ergoCase) prepare(t *testing.T, method string) *ergoCase {
	c.T = t
	harness.Connect(t, c.g, c.b)
	c.name = c.named(gen.Atom(strings.ToLower(strings.ReplaceAll(method, ".", "_"))))
	newAlias := "fun erlang:alias/0"
	if !c.hasAliases() {
		newAlias = "fun erlang:make_ref/0"
	}
	addresses := harness.Fetch(t, c.g, c.b, "Pid = gonode_test:recorder(%[1]s), {Pid, gonode_test:record(%[1]s, %[2]s)}",
		c.name.Name, newAlias).(etf.Tuple)
	c.pid, c.alias = addresses[0].(gen.PID), gen.Alias(addresses[1].(gen.Ref))

	c.messages = make(chan any, 10)
	c.actor = &harness.Actor{
		OnInit: func(a *harness.Actor) { a.SetTrapExit(true) },
		OnMessage: func(_ *harness.Actor, message any) error {
			if do, ok := message.(func()); ok {
				do()
			} else {
				c.messages <- message
			}
			return nil
		},
	}
	harness.Spawn(t, c.g, "", c.actor)
	c.node = c.actor.Node()
	var err error
	c.remote, err = c.node.Network().Node(erlangNode)
	require.NoError(t, err)
	return &c
}

func (c *ergoCase) hasAliases() bool { return c.cluster.Release != "23" }

func (c *ergoCase) named(name gen.Atom) gen.ProcessID {
	return gen.ProcessID{Name: name, Node: erlangNode}
}

// inActor runs do in the actor, and returns its result.
func (c *ergoCase) inActor(do func(*ergoCase) error) error {
	result := make(chan any, 1)
	require.NoError(c.T, c.node.Send(c.actor.PID(), func() { result <- do(c) }))
	err, _ := harness.Receive(c.T, result).(error)
	return err
}

// invoke calls a method from inside the actor, and returns its error, if any. It passes addresses on the Erlang node for
// parameters such as pids and names, and zero values for all others.
func (c *ergoCase) invoke(method string) error {
	iface, name, _ := strings.Cut(method, ".")
	receivers := map[string]any{"Process": c.actor, "Node": c.node, "Network": c.node.Network(), "RemoteNode": c.remote}
	f := reflect.ValueOf(receivers[iface]).MethodByName(name)
	var args []reflect.Value
	for param := range f.Type().Ins() {
		arg := reflect.Zero(param)
		for _, address := range []any{erlangNode, c.alias, gen.Event{Name: "event", Node: erlangNode}} {
			if reflect.TypeOf(address) == param {
				arg = reflect.ValueOf(address)
			}
		}
		args = append(args, arg)
	}
	if f.Type().IsVariadic() {
		args = args[:len(args)-1]
	}
	return c.inActor(func(*ergoCase) (err error) {
		for _, result := range f.Call(args) {
			err, _ = result.Interface().(error)
		}
		return err
	})
}

// Every method of Ergo's interfaces must either be purely local, work with an Erlang node, or report that it is unsupported.
func TestErgoMethods(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		var log harness.SyncBuffer
		base := ergoCase{cluster: c, b: c.Beam("b"), g: c.GoNode("go", func(cfg *node.Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			cfg.MeshInterval = -1 // so that discovery doesn't reconnect
		})}
		base.echo = harness.Fetch(t, base.g, base.b, `Echo = spawn(fun Loop() ->
			receive {'$gen_call', From, Request} -> gen_server:reply(From, {echo, Request}), Loop() end
		end), register(echo, Echo), Echo`).(gen.PID)

		for _, method := range ergoMethods() {
			t.Run(method, func(t *testing.T) {
				switch supportOf(method) {
				case local:
				case works:
					effects[method](base.prepare(t, method))
				case unsupported:
					require.Same(t, gen.ErrUnsupported, base.prepare(t, method).invoke(method))
				case warns:
					require.NoError(t, base.prepare(t, method).invoke(method))
					require.Regexp(t, "level=WARN .* method="+method+"\n", log.String())
				default:
					require.Fail(t, "the method has no row")
				}
			})
		}
		harness.RequireQuiet(t, base.b)
	})
}

func TestEachErgoMethodIsListedOnce(t *testing.T) {
	rows := slices.Concat(localMethods, unsupportedMethods, warningMethods)
	for method := range effects {
		rows = append(rows, method)
	}
	require.ElementsMatch(t, ergoMethods(), rows)
}

// TestErgoDocListsEveryUnsupportedMethod checks that the lists in the comment of Node.Runtime are accurate, and that they
// contain every unsupported method.
func TestErgoDocListsEveryUnsupportedMethod(t *testing.T) {
	_, section, _ := strings.Cut(harness.ReadFile(t, "node/node.go"), "// # Support between nodes\n")
	section, _, _ = strings.Cut(section, "\nfunc ")
	methodPattern := regexp.MustCompile(` ([A-Z]\w+\.[A-Z*][\w*]*)`) // skips links, such as [Node.Link]
	documented := map[string]bool{}
	for _, list := range strings.Split(section, "// These methods ")[1:] {
		for _, pattern := range methodPattern.FindAllStringSubmatch(list, -1) {
			methods := slices.DeleteFunc(ergoMethods(), func(method string) bool {
				matches, _ := path.Match(pattern[1], method)
				return !matches
			})
			require.NotEmpty(t, methods, pattern[1])
			for _, method := range methods {
				require.True(t, strings.HasPrefix(list, supportOf(method)), "%s is among the methods that %s", method, list)
				documented[method] = true
			}
		}
	}
	for _, method := range slices.Concat(unsupportedMethods, warningMethods) {
		require.True(t, documented[method], method)
	}
}

// The levels of support, as worded in the comment of Node.Runtime.
const (
	local       = "Local"
	works       = "work"
	unsupported = "return gen.ErrUnsupported"
	warns       = "log a warning"
)

func supportOf(method string) string {
	switch {
	case effects[method] != nil:
		return works
	case slices.Contains(localMethods, method):
		return local
	case slices.Contains(unsupportedMethods, method):
		return unsupported
	case slices.Contains(warningMethods, method):
		return warns
	}
	return "Unknown"
}

func ergoMethods() (methods []string) {
	for _, iface := range ergoInterfaces {
		for method := range iface.Methods() {
			methods = append(methods, iface.Name()+"."+method.Name)
		}
	}
	return methods
}
