// Package kernel imitates the parts of OTP's kernel application that other nodes expect on every node:
//
//   - net_kernel, which replies to pings (netkernel.go);
//   - rex and spawn requests, which run functions for rpc and erpc (rex.go, spawn.go), but only those in [Exports];
//   - global_name_server, which grants locks and keeps global:sync/0 from hanging (global.go);
//   - a group leader, which receives the output of functions that this node runs on other nodes (console.go);
//   - the replies to system messages, such as sys:get_state/1 (sys.go).
//
// None of these is a real process. They share the pid of the node, and a [process.Table] passes their signals to the
// [Kernel]. The scripts in process/testdata test this package together with package process.
package kernel

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"

	"ergo.services/ergo/gen"

	"gonode/internal/cluster/mesh"
	"gonode/internal/otp/protected"
	"gonode/internal/util/memory"
	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// Config configures a Kernel. All fields except Console are required.
type Config struct {
	Self     gen.PID // the pid of the node itself
	MaxLocks int     // maximum number of locks that the processes of a peer may hold
	Logger   *slog.Logger
	Console  io.Writer      // see node.Config; may be nil
	Queues   *memory.Budget // shared by the console's queue and the node's other queues

	// Run runs an exported function if the caller has permission. It must always call done, even if the function calls
	// runtime.Goexit.
	Run func(ctx context.Context, call Call, done func(Outcome))

	// Mesh receives the node lists that peers send to global_name_server.
	Mesh *mesh.Mesh

	// Greeted is called once for each connection to an Erlang node, in its receive loop; see [Kernel.Greetings].
	Greeted func(*peers.Conn)
}

// Kernel implements [process.System]. Its methods are safe for concurrent use.
type Kernel struct {
	cfg          Config
	table        *process.Table
	console      *console
	names        map[gen.Atom]process.Target
	warnedOfCast atomic.Bool // see dropCast
}

// New returns a Kernel, and makes it the System of table.
func New(table *process.Table, cfg Config) *Kernel {
	k := &Kernel{cfg: cfg, table: table}
	k.console = &console{table: table, out: cfg.Console, logger: cfg.Logger, account: cfg.Queues.Account(maxQueueSize)}
	k.names = map[gen.Atom]process.Target{
		"":                         nodeProcess{k.console, k},
		loggerProxy:                k.console,
		netKernelName:              netKernel{},
		rexName:                    rex{kernel: k},
		protected.GlobalNameServer: &globalNameServer{kernel: k},
	}
	table.SetSystem(k)
	return k
}

// Named implements [process.System].
func (k *Kernel) Named(name gen.Atom) process.Target { return k.names[name] }

// Flush waits until the console has written all output and log events that it has received, or until ctx is done.
func (k *Kernel) Flush(ctx context.Context) { k.console.wait(ctx) }

// noopTarget provides the default methods of a kernel process: signals have no effect, and calls get no reply.
type noopTarget struct{}

func (noopTarget) Deliver(process.Message) error { return nil }

func (noopTarget) Call(in *process.Inbound) { in.Drop(nil) }

func (noopTarget) Exit(process.Exit) error { return nil }

func (noopTarget) Inspect(in *process.Inbound) { in.Post(map[string]string(nil)) }
