package ergo

import (
	"reflect"
	"sync"

	"ergo.services/ergo/gen"
)

// ends monitors actors without monitors of Ergo. Ergo looks at all of those whenever a process ends, so with one for
// each actor that others have called, ending 10,000 actors takes seconds.
type ends struct {
	gen.TargetManager // Ergo's own

	node     Node
	watchers sync.Map // the pid that gets a gen.MessageDownPID, by the pid of the actor
}

// wrapTargets puts an ends around the target manager of a node, before the node has processes. Ergo has the option
// gen.NodeOptions.TargetManager for that, but doesn't read it. So its private field is set. wrapTargets returns nil if
// this version of Ergo has no such field.
func wrapTargets(n Node) *ends {
	v := reflect.Indirect(reflect.ValueOf(n))
	if v.Kind() != reflect.Struct || !v.CanAddr() {
		return nil
	}
	field := v.FieldByName("targets")
	if !field.IsValid() || field.Type() != reflect.TypeFor[gen.TargetManager]() || field.IsNil() {
		return nil
	}
	targets := (*gen.TargetManager)(field.Addr().UnsafePointer())
	e := &ends{TargetManager: *targets, node: n}
	*targets = e
	return e
}

// TerminatedTargetPID implements gen.TargetManager. Ergo calls it when it has removed a process.
func (e *ends) TerminatedTargetPID(pid gen.PID, reason error) {
	e.TargetManager.TerminatedTargetPID(pid, reason)
	if watcher, ok := e.watchers.LoadAndDelete(pid); ok {
		opts := gen.MessageOptions{Priority: gen.MessagePriorityHigh}
		_ = e.node.RouteSendPID(pid, watcher.(gen.PID), opts, gen.MessageDownPID{PID: pid, Reason: reason})
	}
}

// watch tells the warden when an actor ends. It fails if it has ended already.
func (r *Runtime) watch(pid gen.PID) error {
	e := r.registrar.ends
	if e != nil {
		e.watchers.Store(pid, r.warden.PID())
	} else if err := r.RouteMonitorPID(r.warden.PID(), pid); err != nil {
		return err
	}
	// The process may have ended just before, and then nothing would fire.
	_, err := r.ProcessState(pid)
	if err != nil && e != nil {
		e.watchers.Delete(pid)
	}
	return err
}
