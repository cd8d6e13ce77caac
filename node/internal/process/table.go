package process

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
)

// Config configures a Table. All fields are required.
type Config struct {
	Node      gen.PID // the pid of the node itself
	Processes Processes
	MaxJobs   int // maximum number of running Jobs
	Logger    *slog.Logger
}

// SystemLimit is the reason for refusing a link, monitor, call or spawn request that exceeds a limit.
const SystemLimit gen.Atom = "system_limit"

// Table delivers signals to the processes of this node. It is safe for concurrent use, and so are its exported fields.
type Table struct {
	Relations Relations
	Jobs      Jobs
	Drainer   Drainer
	Counters  Counters

	Services, Functions, Outgoing Meters // calls to services, to exported functions, and from this node

	cfg    Config
	self   gen.PID
	system System
	refs   refMaker
	full   fullQueues

	mu      sync.RWMutex
	targets map[gen.PID]entry
}

// Counters counts the signals that were dropped or refused.
type Counters struct {
	Undelivered atomic.Uint64 // messages to processes that don't exist
	MailboxFull atomic.Uint64 // messages dropped because the mailbox was full
	Refused     atomic.Uint64 // monitors, links and calls that exceeded a peer's limit
}

// New returns an empty Table. Call SetSystem before the first signal arrives.
func New(cfg Config) *Table {
	t := &Table{cfg: cfg, self: cfg.Node, refs: refMaker{self: cfg.Node}, targets: make(map[gen.PID]entry)}
	t.Relations = Relations{table: t, processes: make(map[gen.PID]*processRelations), monitors: make(map[gen.Ref]*Monitor)}
	t.Jobs = Jobs{table: t}
	t.Drainer = Drainer{table: t, epoch: time.Now().Add(-time.Hour)}
	return t
}

// SetSystem sets the receiver of the signals that are addressed to the node itself.
func (t *Table) SetSystem(s System) { t.system = s }

// entry is what a Table stores for a process.
type entry struct {
	Target
	raw   bool          // see Add
	clock *atomic.Int64 // the highest serial that the process has sent or received; see Trace
}

// isActor reports whether Ergo delivers the process's messages. An actor has no Target in the Table, unless it is a
// [Server].
func (e entry) isActor() bool {
	_, isServer := e.Target.(Server)
	return e.Target == nil || isServer
}

// Add makes target the receiver of all signals to pid. If raw is true, the target decodes its messages itself. Call
// Remove when the process has exited.
func (t *Table) Add(pid gen.PID, target Target, raw bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.targets[pid] = entry{target, raw, new(atomic.Int64)}
}

// Remove removes the Target of a process.
func (t *Table) Remove(pid gen.PID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.targets, pid)
}

// Has reports whether a Target was added for pid.
func (t *Table) Has(pid gen.PID) bool { return t.entry(pid).Target != nil }

// IsActor reports whether a local process gets its messages through Ergo.
func (t *Table) IsActor(pid gen.PID) bool { return pid != t.self && t.entry(pid).isActor() }

// IsServer reports whether the Target of a process is a Server.
func (t *Table) IsServer(pid gen.PID) bool {
	_, is := t.entry(pid).Target.(Server)
	return is
}

// entry returns the entry of a process, or the zero value if there is none.
func (t *Table) entry(pid gen.PID) entry {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.targets[pid]
}

// target returns the Target for a message to pid. name is the name that the message was sent to, if any.
func (t *Table) target(pid gen.PID, name gen.Atom) Target {
	if pid == t.self {
		return t.system.Named(name)
	}
	if e := t.entry(pid); e.Target != nil {
		return e.Target
	}
	return t.cfg.Processes
}

// Exists reports whether pid is a running local process. As in Erlang, a process that has exited no longer exists, even
// if its links and monitors have not fired yet.
func (t *Table) Exists(pid gen.PID) bool {
	return pid == t.self || t.cfg.Processes.Exists(pid) || t.job(pid) != nil
}

// Whereis returns the pid that is registered under name. For names that belong to the [System], such as rex, it returns
// the node's own pid.
func (t *Table) Whereis(name gen.Atom) (gen.PID, bool) {
	if pid, ok := t.cfg.Processes.Whereis(name); ok {
		return pid, true
	}
	if name != "" && t.system.Named(name) != nil {
		return t.self, true
	}
	return gen.PID{}, false
}

// NameOf returns the registered name of a process, or "".
func (t *Table) NameOf(pid gen.PID) gen.Atom { return t.cfg.Processes.NameOf(pid) }

// receiver returns the process that a signal is addressed to. For an alias, the pid is zero.
func (t *Table) receiver(sig *dist.Signal) (pid gen.PID, exists bool) {
	switch sig.Target {
	case dist.ToName:
		return t.Whereis(sig.ToName)
	case dist.ToAlias:
		return gen.PID{}, true
	}
	return t.normalizePID(sig.To), true
}

// normalizePID gives a local pid the creation value that Ergo uses. This is needed if the pid reached another node without
// going through a connection, for example through a database or in a test. When such a pid comes back, and its ID has more
// than 15 bits, the decoder takes it for a pid from an earlier run, and marks it by setting the upper 32 bits of its creation.
func (t *Table) normalizePID(pid gen.PID) gen.PID {
	if pid.Node == t.self.Node && uint32(pid.Creation) == uint32(t.self.Creation) {
		pid.Creation = t.self.Creation
	}
	return pid
}

// Raw reports whether the connection should leave the message of a signal encoded. Replies, and requests to services
// and exported functions, are decoded later by the goroutine that needs them.
func (t *Table) Raw(sig *dist.Signal) bool {
	switch sig.Kind {
	case dist.KindSend:
		if sig.Target == dist.ToAlias {
			return t.refs.isCallRef(sig.ToAlias)
		}
		pid, _ := t.receiver(sig)
		return !sig.Priority && t.entry(pid).raw
	case dist.KindDown:
		return t.refs.isCallRef(sig.Ref)
	}
	return sig.Kind == dist.KindSpawnRequest
}

// MakeRef returns a new reference.
func (t *Table) MakeRef() gen.Ref { return t.refs.makeRef() }

// State returns what sys:get_state/1 would return for a service or a mailbox, and nil for other processes.
func (t *Table) State(pid gen.PID) (state map[string]string) {
	if e := t.entry(pid); !e.isActor() { // Inspect calls the callback before it returns, unless the process is an actor
		e.Inspect(t.NewInbound(t.self, pid, nil, time.Time{}, func(reply any, _ error) error {
			state, _ = reply.(map[string]string)
			return nil
		}))
	}
	return state
}

// label returns the name of a local process, or its pid if it has no name.
func (t *Table) label(pid gen.PID) string {
	if name := t.NameOf(pid); name != "" {
		return string(name)
	}
	return etf.Format(pid)
}

// job returns the running Job with this pid, or nil.
func (t *Table) job(pid gen.PID) *Job {
	j, _ := t.entry(pid).Target.(*Job)
	return j
}
