package ergo

import (
	"errors"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
)

// Forwarder returns the factory for an actor that acts as a second name for target, since a process can have only one
// registered name. It forwards messages and calls, and target replies directly to the caller. The forwarder exits when
// target does, so that monitors on either name fire.
func Forwarder(target gen.Atom) gen.ProcessFactory {
	return func() gen.ProcessBehavior { return &forwarder{target: target} }
}

type forwarder struct {
	act.Actor
	target gen.Atom
}

func (f *forwarder) Init(...any) error {
	f.SetTrapExit(true)
	return nil
}

func (f *forwarder) HandleMessage(from gen.PID, message any) error {
	switch m := message.(type) {
	case gen.MessageDownPID:
		return m.Reason
	case gen.MessageExitPID:
		return nil
	}
	_ = f.forward(gen.MailboxMessageTypeRegular, from, gen.Ref{}, message) // dropped on failure, like any message to an unregistered name
	return nil
}

func (f *forwarder) HandleCall(from gen.PID, ref gen.Ref, request any) (any, error) {
	return nil, f.forward(gen.MailboxMessageTypeRequest, from, ref, request)
}

func (f *forwarder) HandleInspect(_ gen.PID, items ...string) map[string]string {
	pid, err := f.Node().ProcessPID(f.target)
	if err != nil {
		return nil
	}
	state, _ := f.Inspect(pid, items...)
	return state
}

func (f *forwarder) forward(kind gen.MailboxMessageType, from gen.PID, ref gen.Ref, message any) error {
	pid, err := f.Node().ProcessPID(f.target)
	if err != nil {
		return err
	}
	if err := f.MonitorPID(pid); err != nil && !errors.Is(err, gen.ErrTargetExist) {
		return err
	}
	m := gen.TakeMailboxMessage()
	m.Type = kind
	m.From = from
	m.Ref = ref
	m.Target = pid
	m.Message = message
	return f.Forward(pid, m, gen.MessagePriorityNormal)
}
