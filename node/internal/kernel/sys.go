package kernel

import (
	"maps"
	"slices"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node/internal/process"
)

// Sys implements [process.System]. It replies to a system message for the process in.To, and gets the state of that
// process from target if the reply needs it.
func (k *Kernel) Sys(in *process.Inbound, target process.Target) {
	if !k.table.Exists(in.To) {
		in.Drop(nil)
		return
	}
	command := in.Request
	p := sysProcess{pid: in.To, name: k.table.NameOf(in.To), parent: k.cfg.Self}
	tuple, tag := tagged(command, 2)
	switch {
	case tag == "terminate": // from GenServer.stop, for instance
		if !k.table.MayStop(in.To) {
			in.Fail(gen.Atom("not_allowed")) // make the caller exit, because proc_lib:stop/3 doesn't handle error replies
			return
		}
		in.Post(gen.Atom("ok")) // reply first, because proc_lib:stop/3 fails if the process exits before it replies
		k.terminate(in, target, process.ReasonError(tuple[1]))
	case tag == "timed_out":
		caller, _ := tuple[1].(gen.PID)
		if h, ok := target.(TimeoutHandler); ok {
			h.CallTimedOut(caller)
		}
		in.Post(gen.Atom("ok"))
	case command == gen.Atom("get_state"), command == gen.Atom("get_status"):
		in.Convert = func(state any) any {
			p.state, _ = state.(map[string]string)
			return p.reply(command)
		}
		inspect(in, target)
	default:
		in.Post(p.reply(command))
	}
}

// Ordered is a Target that handles its messages some time after they were delivered. As in a gen_server, sys:terminate/2
// and sys:get_state/1 must not overtake those messages. The methods must not block.
type Ordered interface {
	process.Target

	// StopInOrder makes the process in.To exit with reason, once it has handled the earlier messages. The request has
	// already been answered.
	StopInOrder(in *process.Inbound, reason error)

	// InspectInOrder is like Inspect, but replies once the process has handled the earlier messages from in.From.
	InspectInOrder(in *process.Inbound)
}

func (k *Kernel) terminate(in *process.Inbound, target process.Target, reason error) {
	if ordered, ok := target.(Ordered); ok {
		ordered.StopInOrder(in, reason)
		return
	}
	k.table.Stop(in.To, reason)
}

// inspect asks target for its state. sys:get_status/1 doesn't wait for messages, so it can show a process that has a backlog.
func inspect(in *process.Inbound, target process.Target) {
	if ordered, ok := target.(Ordered); ok && in.Request == gen.Atom("get_state") {
		in.MarkOutcome() // the caller may be waiting for the effects of its casts
		ordered.InspectInOrder(in)
		return
	}
	target.Inspect(in)
}

// sysProcess holds what the replies to system messages report about a process. The state of an Ergo actor can't be read
// as a term, so state holds the result of its HandleInspect method.
type sysProcess struct {
	pid    gen.PID
	name   gen.Atom // the registered name, or empty
	parent gen.PID
	state  map[string]string
}

// reply returns the reply to {system, From, Command} in the format of OTP 26.1 and later, which older releases also
// accept. Commands that would change the process are refused.
func (p sysProcess) reply(command any) any {
	switch command {
	case gen.Atom("get_state"):
		return etf.Tuple{gen.Atom("ok"), p.stateMap()}
	case gen.Atom("get_status"):
		return p.status()
	}
	return etf.Tuple{gen.Atom("error"), etf.Tuple{gen.Atom("unknown_system_msg"), command}}
}

// stateMap returns the process state as a map of binaries.
func (p sysProcess) stateMap() etf.Map {
	state := etf.Map{}
	for _, key := range slices.Sorted(maps.Keys(p.state)) {
		state = append(state, etf.Pair{Key: []byte(key), Value: []byte(p.state[key])})
	}
	return state
}

// status returns the result of sys:get_status/1, in the format of a gen_server.
func (p sysProcess) status() etf.Tuple {
	running := gen.Atom("running")
	name := etf.Format(p.pid)
	if p.name != "" {
		name = string(p.name)
	}
	data := func(pairs ...any) etf.Tuple { return etf.Tuple{gen.Atom("data"), etf.List(pairs)} }
	pair := func(key string, value any) etf.Tuple { return etf.Tuple{[]rune(key), value} }
	misc := etf.List{
		etf.Tuple{gen.Atom("header"), []rune("Status for generic server " + name)},
		data(pair("Status", running), pair("Parent", p.parent), pair("Logged events", etf.List{})),
		data(pair("State", p.stateMap())),
	}
	return etf.Tuple{gen.Atom("status"), p.pid, etf.Tuple{gen.Atom("module"), gen.Atom("go")},
		etf.List{etf.List{}, running, p.parent, etf.List{}, misc}}
}

// TimeoutHandler is a Target that handles the system message {timed_out, Pid}. A generated module sends it when the
// latest call from Pid has timed out, to cover the cases that Inbound.OnLateReply misses. Using a system message is safe,
// because other servers ignore system messages that they don't know.
type TimeoutHandler interface {
	process.Target
	CallTimedOut(caller gen.PID)
}
