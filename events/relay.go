package events

import (
	"context"
	"embed"
	"time"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/otp/evaluate"
)

// programs has the source of the relay: a process on the subscribers' node that monitors them and forwards batches.
//
// When a connection breaks, the sender can't know which of its last messages have arrived. Sending them again could
// repeat an event, and not sending them could lose one. The relay therefore acknowledges each batch and ignores
// duplicates, so the feed can simply resend the unacknowledged batch after a reconnect.
//
//go:embed relay.erl
var programs embed.FS

// relayPatience is how long a relay waits for a lost connection to be restored. It exceeds retention, because the two
// nodes may notice the loss at different times.
const relayPatience = retention + 5*time.Minute

// The tags of the messages between the server and a relay.
const (
	atomDeliver   etf.Atom = "deliver"   // {deliver, BatchID, Detached, Published, CatchUps}
	atomStop      etf.Atom = "stop"      // stop
	atomReady     etf.Atom = "ready"     // {ready, Relay, {FeedID, Run}}, when the relay starts and after each reconnect
	atomDelivered etf.Atom = "delivered" // {delivered, Relay, BatchID}
	atomExited    etf.Atom = "exited"    // {exited, Relay, Subscribers}, repeated after a reconnect
)

// castRelay calls send with a message that tells a node's rex process to start a relay for server. It uses the format of
// rpc:cast/4 before OTP 23, which later releases still accept and non-Erlang nodes ignore.
func castRelay(server etf.PID, feed int64, send func(message any) error) error {
	cast := func(_ context.Context, module, function string, _ any, args ...any) error {
		request := etf.Tuple{etf.Atom("cast"), etf.Atom(module), etf.Atom(function), etf.List(args), etf.Atom("user")}
		return send(etf.Tuple{etf.Atom("$gen_cast"), request})
	}
	variables := map[string]any{"Server": server, "Feed": feed, "Patience": relayPatience.Milliseconds()}
	relay := evaluate.Program{Files: programs, Name: "relay.erl"}
	return relay.Run(context.Background(), cast, variables, nil)
}

func (f *feed) hasRelay() bool { return f.relay != etf.PID{} }

// requestRelay asks the node to start a relay. As long as there is no relay, the feed sends to the subscribers directly.
func (f *feed) requestRelay() {
	if f.core.lacks(f.node, dist.FlagSpawn) { // the node doesn't run Erlang code
		f.monitorSubscribers()
		return
	}
	f.core.startRelay(f.node, f.id)
	f.setTimer(relayWait, f.monitorSubscribers)
}

// sendToRelay sends or resends the current batch. It omits subscribers that were removed after the batch was built.
func (f *feed) sendToRelay() {
	detached := etf.List{}
	for _, sub := range f.batch.detached {
		detached = append(detached, sub.pid)
	}
	for _, sub := range f.detached {
		if sub.removed {
			detached = append(detached, sub.pid)
		}
	}
	published := etf.List{}
	for g, messages := range f.batch.published {
		published = append(published, etf.Tuple{g.id, messages})
	}
	catchUps := etf.List{}
	for _, c := range f.batch.catchUps {
		if !c.sub.removed {
			catchUps = append(catchUps, etf.Tuple{c.sub.pid, c.messages, c.sub.group.id})
		}
	}
	f.core.send(f.relay, etf.Tuple{atomDeliver, f.batch.id, detached, published, catchUps})
}

// relayMessage handles a message from a relay. It returns false for other messages.
func (c *core) relayMessage(message any) bool {
	report, ok := parseRelayReport(message)
	if !ok {
		return false
	}
	f := c.feeds[report.relay.Node]
	if f != nil && f.awaitsRun() && report.tag == atomReady {
		f.checkRun(report.run)
	}
	switch {
	case f != nil && f.awaits(report):
		f.run = report.run
		f.useRelay(report.relay)
	case f == nil || f.relay != report.relay:
		c.stopRelay(report.relay)
		if f != nil {
			f.flush() // checkRun may have removed the last subscriber
		}
		return true
	case report.acknowledges(f.batch):
		f.delivered()
	}
	for _, term := range report.exited {
		pid, _ := term.(etf.PID)
		if sub := f.subscribers[pid]; sub != nil {
			f.remove(sub)
		}
	}
	f.flush()
	return true
}

// relayReport is a message from a relay.
type relayReport struct {
	tag    etf.Atom
	relay  etf.PID
	id     int64    // of the feed for atomReady, and of the batch for atomDelivered
	run    etf.Ref  // for atomReady
	exited etf.List // for atomExited
}

func parseRelayReport(message any) (r relayReport, ok bool) {
	t, _ := message.(etf.Tuple)
	if len(t) != 3 {
		return r, false
	}
	r.tag, _ = t[0].(etf.Atom)
	r.relay, _ = t[1].(etf.PID)
	r.id, _ = t[2].(int64)
	r.exited, _ = t[2].(etf.List)
	if ready, _ := t[2].(etf.Tuple); len(ready) == 2 {
		r.id, _ = ready[0].(int64)
		r.run, _ = ready[1].(etf.Ref)
	}
	return r, r.tag == atomReady || r.tag == atomDelivered || r.tag == atomExited
}

// acknowledges reports whether r confirms the delivery of b, which may be nil.
func (r relayReport) acknowledges(b *batch) bool {
	return r.tag == atomDelivered && b != nil && r.id == b.id
}

// awaitsRun reports whether the node has reconnected, and no relay has reported its run yet.
func (f *feed) awaitsRun() bool { return f.connected && f.mayHaveRestarted }

// awaits reports whether r announces the relay that the feed has requested from the node's current run.
func (f *feed) awaits(r relayReport) bool {
	if r.tag != atomReady || f.hasRelay() || f.mayHaveRestarted {
		return false
	}
	return r.id == f.id && r.relay.Creation == f.creation
}

// useRelay hands the subscribers over to a relay.
func (f *feed) useRelay(relay etf.PID) {
	f.relay = relay
	f.monitors = false
	for _, sub := range f.subscribers {
		f.detach(sub)
		f.core.demonitor(sub.pid)
	}
	if !f.suspended {
		f.cancelTimer()
		f.monitor(relay)
	}
}

// relayExited requests a new relay, and sends the current batch directly in case the old relay didn't forward it.
func (f *feed) relayExited() {
	if f.suspended {
		return // feed.resume will monitor the relay again and notice the exit
	}
	f.relay = etf.PID{}
	f.requestRelay()
	if f.batch != nil {
		f.sendDirectly()
	}
}

// stopRelay stops a relay if its node is connected. Otherwise, the relay will announce itself after a reconnect, and is
// stopped then.
func (c *core) stopRelay(relay etf.PID) {
	if up, ok := c.member(relay.Node); ok && int64(up.Creation) == relay.Creation {
		c.send(relay, atomStop)
	}
}
