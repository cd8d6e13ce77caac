package ergo

import (
	"errors"
	"time"

	"ergo.services/ergo/gen"

	"gonode/node/internal/process"
)

// actors implements process.Processes. It passes signals to Ergo's actors.
type actors struct{ *Runtime }

// Actors returns the value for process.Config.Processes.
func (r *Runtime) Actors() process.Processes { return actors{r} }

func (r actors) Whereis(name gen.Atom) (gen.PID, bool) {
	pid, err := r.ProcessPID(name)
	return pid, err == nil
}

func (r actors) NameOf(pid gen.PID) gen.Atom {
	name, _ := r.ProcessName(pid)
	return name
}

func (r actors) Exists(pid gen.PID) bool { return r.exists(pid) }

func (r actors) Watch(pid gen.PID) error {
	if r.table.Has(pid) { // a hosted process reports its own exit, in ProcessTerminate
		return nil
	}
	return r.watch(pid)
}

func (r actors) Stop(pid gen.PID, reason error) {
	if reason == gen.TerminateReasonKill {
		_ = r.Kill(pid)
	} else {
		_ = r.SendExit(pid, reason)
	}
}

// Deliver sends a message to an actor. A priority message goes into Ergo's high-priority queue.
func (r actors) Deliver(m process.Message) error {
	r.traces.received(&m)
	var opts gen.MessageOptions
	if m.Priority {
		opts.Priority = gen.MessagePriorityHigh
	}
	switch {
	case m.Name != "":
		return r.RouteSendProcessID(m.From, gen.ProcessID{Name: m.Name, Node: r.Name()}, opts, m.Body)
	case m.Alias != (gen.Ref{}):
		return r.RouteSendAlias(m.From, gen.Alias(m.Alias), opts, m.Body)
	}
	return r.RouteSendPID(m.From, m.To, opts, m.Body)
}

// Call sends a call to an actor, which replies with actorProcess.SendResponse.
func (r actors) Call(in *process.Inbound) {
	opts := gen.MessageOptions{Ref: in.Ref}
	var err error
	if in.Name != "" {
		err = r.RouteCallProcessID(in.From, gen.ProcessID{Name: in.Name, Node: r.Name()}, opts, in.Request)
	} else {
		err = r.RouteCallPID(in.From, in.To, opts, in.Request)
	}
	r.failIfUndelivered(in, err)
}

// failIfUndelivered ends a call that could not be delivered because of err. If err is nil, the actor will reply.
func (r actors) failIfUndelivered(in *process.Inbound, err error) {
	switch {
	case err == nil:
	case errors.Is(err, gen.ErrProcessMailboxFull):
		r.table.CountDropped(in.To, err)
		in.Post(process.Overloaded)
	default:
		in.Drop(err)
	}
}

// Exit puts an exit signal into the queue for ordinary messages, so that signals from one sender stay in order. Ergo's own
// exit signals would overtake earlier messages.
//
// In Ergo, any exit signal terminates a process that doesn't trap exits, whereas Erlang ignores the reason normal. An exit
// with reason normal is therefore delivered as an ordinary message. Unlike in Erlang, that message also reaches actors that
// don't trap exits, because we can't tell from outside whether an actor traps them.
func (r actors) Exit(e process.Exit) error {
	m := gen.TakeMailboxMessage()
	m.From = e.From
	m.Target = e.To
	m.Message = gen.MessageExitPID{PID: e.From, Reason: ergoError(e.Reason)}
	m.Type = gen.MailboxMessageTypeExit
	if e.Reason == gen.TerminateReasonNormal {
		m.Type = gen.MailboxMessageTypeRegular
	}
	r.table.CountDropped(e.To, r.exitWatcher.Forward(e.To, m, gen.MessagePriorityNormal))
	return nil
}

// Inspect asks the process for the result of its HandleInspect method.
func (r actors) Inspect(in *process.Inbound) {
	r.failIfUndelivered(in, r.exitWatcher.Forward(in.To, inspectRequest(in), gen.MessagePriorityMax))
}

// InspectInOrder implements kernel.Ordered.
func (r actors) InspectInOrder(in *process.Inbound) {
	r.failIfUndelivered(in, r.forwardInOrder(in.To, inspectRequest(in)))
}

func inspectRequest(in *process.Inbound) *gen.MailboxMessage {
	m := gen.TakeMailboxMessage()
	m.From = in.From
	m.Ref = in.Ref
	m.Type = gen.MailboxMessageTypeInspect
	m.Message = []string(nil)
	return m
}

// StopInOrder implements kernel.Ordered. It sends an exit signal in the name of the actor's parent, because that is the
// only one that an actor can't trap.
func (r actors) StopInOrder(in *process.Inbound, reason error) {
	m := gen.TakeMailboxMessage()
	m.From = r.PID()
	if b, ok := r.behaviors.Load(in.To); ok {
		m.From = b.(*behavior).parent
	}
	m.Type = gen.MailboxMessageTypeExit
	m.Message = gen.MessageExitPID{PID: r.PID(), Reason: reason}
	_ = r.forwardInOrder(in.To, m) // fails if the actor has already exited
}

// forwardInOrder puts m into the queue for ordinary messages. If that is full, m overtakes it rather than being lost.
func (r actors) forwardInOrder(to gen.PID, m *gen.MailboxMessage) error {
	err := r.exitWatcher.Forward(to, m, gen.MessagePriorityNormal)
	if errors.Is(err, gen.ErrProcessMailboxFull) {
		return r.exitWatcher.Forward(to, m, gen.MessagePriorityMax)
	}
	return err
}

// deadline returns the time at which an actor's call with this reference times out, or zero if it has no timeout. Ergo
// truncates deadlines to whole seconds, so one second is added.
func deadline(ref gen.Ref) time.Time {
	at := ref.Deadline()
	if at == 0 {
		return time.Time{}
	}
	return time.Unix(int64(at), 0).Add(time.Second)
}
