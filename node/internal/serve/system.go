package serve

import "gonode/node/internal/process"

// StopInOrder implements kernel.Ordered. It waits for the messages of all senders, because in some OTP releases,
// gen_server:stop/1 sends its request from a new process. It doesn't wait for running calls, which are canceled.
func (s serviceTarget) StopInOrder(in *process.Inbound, reason error) {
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
