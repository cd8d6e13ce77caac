// Package relaytest has a model of events/relay.erl, for the simulation in the tests of package events. A test in
// integration/cluster runs the model and the real relay through the same scripts.
package relaytest

import (
	"cmp"
	"maps"
	"slices"

	"ergo.services/ergo/gen"

	"gonode/etf"
)

// Model behaves like a relay. It starts disconnected, so call Connect first.
type Model struct {
	Feed  int64
	Run   gen.Ref
	Tell  func(tag gen.Atom, body any)  // sends {Tag, Relay, Body} to the server
	Send  func(to gen.PID, message any) // sends to a subscriber, which may have exited
	Alive func(gen.PID) bool

	Last   int64             // the ID of the newest batch
	Groups map[gen.PID]int64 // the subscribers, which the relay monitors
	Exited []gen.PID         // subscribers whose exit no batch has confirmed yet

	connected, stopped bool
}

// Running reports whether the relay is still running. If it isn't, don't call the other methods.
func (m *Model) Running() bool { return !m.stopped && (m.connected || len(m.Groups) > 0) }

// Subscribers returns the keys of Groups in order.
func (m *Model) Subscribers() []gen.PID {
	return slices.SortedFunc(maps.Keys(m.Groups), func(a, b gen.PID) int { return cmp.Compare(a.ID, b.ID) })
}

// Connect reports that the server's node has connected.
func (m *Model) Connect() {
	m.connected = true
	exited := etf.List{}
	for _, pid := range m.Exited {
		exited = append(exited, pid)
	}
	m.tell("ready", etf.Tuple{m.Feed, m.Run})
	m.tell("exited", exited)
}

// Disconnect reports that the connection is lost.
func (m *Model) Disconnect() { m.connected = false }

// ProcessExited reports that a process on the relay's node has exited.
func (m *Model) ProcessExited(pid gen.PID) {
	if _, subscribed := m.Groups[pid]; subscribed {
		delete(m.Groups, pid)
		m.Exited = append(m.Exited, pid)
		m.tell("exited", etf.List{pid})
	}
}

// Receive handles stop, or {deliver, BatchID, Detached, Published, CatchUps}.
func (m *Model) Receive(message any) {
	if message == gen.Atom("stop") {
		m.stopped = true
		return
	}
	batch := message.(etf.Tuple)
	id := batch[1].(int64)
	var joined []gen.PID
	if id > m.Last {
		m.Last = id
		joined = m.deliver(batch[2].(etf.List), batch[3].(etf.List), batch[4].(etf.List))
	}
	m.tell("delivered", id)
	for _, pid := range joined {
		if !m.Alive(pid) { // its new monitor fires at once
			m.ProcessExited(pid)
		}
	}
}

func (m *Model) deliver(detached, published, catchUps etf.List) (joined []gen.PID) {
	for _, pid := range detached {
		delete(m.Groups, pid.(gen.PID))
		m.Exited = slices.DeleteFunc(m.Exited, func(exited gen.PID) bool { return exited == pid })
	}
	for _, item := range published {
		for _, pid := range m.Subscribers() {
			if item := item.(etf.Tuple); m.Groups[pid] == item[0] {
				m.sendAll(pid, item[1])
			}
		}
	}
	if m.Groups == nil {
		m.Groups = make(map[gen.PID]int64)
	}
	for _, item := range catchUps {
		item := item.(etf.Tuple)
		pid := item[0].(gen.PID)
		m.sendAll(pid, item[1])
		m.Groups[pid] = item[2].(int64)
		joined = append(joined, pid)
	}
	return joined
}

func (m *Model) sendAll(pid gen.PID, messages any) {
	for _, message := range messages.(etf.List) {
		m.Send(pid, message)
	}
}

func (m *Model) tell(tag gen.Atom, body any) {
	if m.connected {
		m.Tell(tag, body)
	}
}
