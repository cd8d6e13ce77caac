package serve

import (
	"context"
	"time"

	"gonode/internal/util/pace"
	"gonode/node/internal/process"
)

// stopWait is how long one function can keep a stop waiting. The function may be one that runs until its context is done.
const stopWait = time.Second

// StopInOrder implements kernel.Ordered. It waits for the messages of all senders, because in some OTP releases,
// gen_server:stop/1 sends its request from a new process. It cancels the earlier calls instead of waiting for them.
func (s serviceTarget) StopInOrder(in *process.Inbound, reason error) {
	if s.stopping.Swap(true) {
		return
	}
	stop := func() { s.registry.cfg.Processes.Stop(in.To, reason) }
	s.mu.Lock()
	hasMessages := len(s.schedule.pending) > 0
	s.mu.Unlock()
	stopAndWait := func() {
		stop()
		<-s.ctx.Done() // keeps later messages from starting
	}
	if !hasMessages || !s.queueSystem(in, stopAndWait) {
		stop()
		return
	}
	s.interruptStreams(reason)
	s.cancelCalls()
	go s.stopIfStalled(stop) // exits when the service stops
}

// callContext returns the context from which the context of a call derives.
func (s *serviceProcess) callContext(in *process.Inbound) context.Context {
	// A stop must not cancel the calls that the messages before it need.
	run := runOf(in.Context)
	isReentry := run != nil && run.service == s.service
	if isReentry || s.stopping.Load() {
		return s.ctx
	}
	return s.calls
}

// noteProgress tells stopIfStalled that t starts, if t is one of the tasks that run in order of arrival.
func (s *serviceProcess) noteProgress(t *task) {
	if t.call != nil && s.workers > 1 {
		return
	}
	pace.Signal(s.progress)
}

// stopIfStalled calls stop once one function has run for stopWait.
func (s *serviceProcess) stopIfStalled(stop func()) {
	for {
		select {
		case <-s.progress:
		case <-s.ctx.Done():
			return
		case <-time.After(stopWait):
			stop()
			return
		}
	}
}

// InspectInOrder implements kernel.Ordered. It doesn't wait for the messages of other senders, so that their backlog shows
// in the state.
func (s serviceTarget) InspectInOrder(in *process.Inbound) {
	if !s.hasMessagesFrom(in.From) || !s.queueSystem(in, func() { s.Inspect(in) }) {
		s.Inspect(in)
	}
}

// queueSystem queues f like a message from the sender of a system message. It returns false if the queue is full.
func (s *serviceProcess) queueSystem(in *process.Inbound, f func()) bool {
	return s.accept(&task{message: &process.Message{From: in.From, Conn: in.Conn}, system: f})
}
