package ergo

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"

	"gonode/node/internal/process"
)

// pooledCalls records the unanswered calls that pools have forwarded to their workers. A caller monitors only the pool,
// so it would not notice that the worker has crashed.
type pooledCalls struct {
	// forwarding is read-locked from forwarding a call until the call is recorded, or has turned out to be undeliverable.
	forwarding sync.RWMutex
	calls      sync.Map // *pooledCall by callID
}

type callID struct {
	from gen.PID
	ref  gen.Ref
}

type pooledCall struct {
	worker gen.PID
	fail   func(reason error)
	expiry *time.Timer // forgets a call from a local actor when it times out; nil for other calls
}

// Forward implements gen.Process. It records the calls that a pool forwards.
func (p *actorProcess) Forward(to gen.PID, m *gen.MailboxMessage, priority gen.MessagePriority) error {
	if _, isPool := p.behavior.(act.PoolBehavior); !isPool || m.Type != gen.MailboxMessageTypeRequest {
		return p.Process.Forward(to, m, priority)
	}
	id := callID{m.From, m.Ref}
	pooled := &p.runtime.pooled
	pooled.forwarding.RLock()
	defer pooled.forwarding.RUnlock()
	p.runtime.recordCall(id, to) // first, because the worker may reply at once
	err := p.Process.Forward(to, m, priority)
	if err != nil {
		pooled.forget(id)
	}
	return err
}

// recordCall records that worker has a call, until the call is answered or its caller stops waiting.
func (r *Runtime) recordCall(id callID, worker gen.PID) {
	forget := func() { r.pooled.forget(id) }
	call := &pooledCall{worker: worker}
	if !process.IsTableRef(id.ref) { // the caller has used one of Ergo's Call methods
		call.fail = func(reason error) {
			_ = r.RouteSendResponseError(worker, id.from, gen.MessageOptions{Ref: id.ref}, reason)
		}
		call.expiry = time.AfterFunc(time.Until(deadline(id.ref)), forget)
		r.pooled.calls.Store(id, call)
		return
	}
	conn := cmp.Or(r.peers.Conn(id.from.Node), r.peers.Self()) // the caller of a forwarded call may not be connected
	if in, ok := conn.FindTheirs(id.ref).(*process.Inbound); ok {
		call.fail = func(reason error) { in.Fail(process.ReasonTerm(reason)) }
		r.pooled.calls.Store(id, call)
		in.OnLost(forget)
	}
}

// answered forgets a call unless err, the result of sending its response, is not nil. It returns err.
func (p *actorProcess) answered(to gen.PID, ref gen.Ref, err error) error {
	if err == nil {
		p.runtime.pooled.forget(callID{to, ref})
	}
	return err
}

// forget removes a call, and reports whether it was recorded.
func (p *pooledCalls) forget(id callID) bool {
	call, ok := p.calls.LoadAndDelete(id)
	if ok && call.(*pooledCall).expiry != nil {
		call.(*pooledCall).expiry.Stop()
	}
	return ok
}

// workerEnded fails the calls of an actor that has exited abnormally. Like Ergo's supervisors, it regards the reasons normal
// and shutdown as deliberate. After such an exit, another process may still reply.
func (p *pooledCalls) workerEnded(worker gen.PID, reason error) {
	reason = cmp.Or(errors.Unwrap(reason), reason) // this is the reason that Ergo passes to monitors
	if reason == gen.TerminateReasonNormal || reason == gen.TerminateReasonShutdown {
		return
	}
	// Wait for the calls that are being forwarded. Those that find the worker dead go to its successor, and must not fail.
	var failed []*pooledCall
	p.forwarding.Lock()
	for id, call := range p.calls.Range {
		call := call.(*pooledCall)
		if call.worker != worker {
			continue
		}
		if wasRecorded := p.forget(id.(callID)); wasRecorded {
			failed = append(failed, call)
		}
	}
	p.forwarding.Unlock()
	for _, call := range failed {
		call.fail(reason)
	}
}
