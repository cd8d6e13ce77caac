package process

import (
	"ergo.services/ergo/gen"

	"gonode/dist"
)

// This file detects replies that arrive after their caller has timed out. That matters if the reply hands over a
// resource, such as the pid of a stream, which the caller then can't release.

// unregisteredName is a name that no process has.
const unregisteredName gen.Atom = "$gonode_no_process"

// OnLateReply arranges for f to be called if the caller times out while the reply is in flight. Call it just before
// replying. The detection stops when the local process "by" exits. f must not block.
//
// A caller removes its monitor both when it receives the reply and when it times out. To tell these apart, OnLateReply
// monitors an unregistered name on the caller's node. That node responds with noproc before it handles the reply, so if
// the caller's demonitor signal arrives before the noproc, the caller can't have received the reply. This misses a caller
// that times out in the microseconds between the two signals. OnLateReply ignores callers without an alias, because they
// still receive late replies.
func (in *Inbound) OnLateReply(by gen.PID, f func()) {
	mon := in.monitor
	if mon == nil || in.back.alias == (gen.Ref{}) || in.IsLocal() {
		return
	}
	mon.onLateReply.Store(&f)
	arrived := func(gen.Ref, error) { mon.onLateReply.Store(nil) }
	if _, err := in.table.Relations.Monitor(in.Conn, by, dist.Signal{Target: dist.ToName, ToName: unregisteredName}, arrived); err != nil {
		mon.onLateReply.Store(nil)
	}
}

// reportLateReply calls the function that was passed to OnLateReply, if it is still set.
func (mon *inboundMonitor) reportLateReply() {
	if f := mon.onLateReply.Load(); f != nil {
		(*f)()
	}
}
