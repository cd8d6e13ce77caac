package events

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/testkit/relaytest"
)

// world simulates everything that the server's core interacts with: the hub, the mailbox, a clock, and nodes with their
// connections, processes and relays. It implements the effects interface.
type world struct {
	core    *core
	hub     []nodeEvent // published, but not yet read by the server
	mailbox []func()    // the server's mailbox
	seq     uint64
	now     time.Duration
	timers  []*simTimer
	nodes   map[gen.Atom]*simNode
	log     strings.Builder
}

type simTimer struct {
	at time.Duration
	f  func()
}

// simNode is a simulated node. Nodes whose names begin with "go" can't run a relay. Those that begin with "python" also
// lack spawn requests, and those that begin with "java" lack monitors too. Those that begin with "fixed" have the same
// creation and the same pids in every run.
type simNode struct {
	name      gen.Atom
	creation  uint32
	run       gen.Ref
	lastPID   uint64
	up        *NodeUp     // nil while it is disconnected
	in, out   []simSignal // in transit to the node, and to the server
	processes map[gen.PID]*simProcess
	relays    map[gen.PID]*relaytest.Model
	monitored map[gen.PID]bool // the pids that the server monitors
	sent      int              // number of messages that the server has sent to it
}

// simSignal is a signal in transit. arrive is called if it is delivered, and lost if the connection breaks first.
type simSignal struct{ arrive, lost func() }

type simProcess struct {
	pid     gen.PID
	receive func(message any)
	inexact bool // it may have missed or repeated an event, in a case where the documentation allows that
}

// simReply is the reply to a call, as a simProcess receives it.
type simReply struct {
	ref    gen.Ref
	result any
}

func newWorld() *world {
	w := &world{nodes: make(map[gen.Atom]*simNode)}
	w.core = newCore("self", w, slog.New(slog.NewTextHandler(&w.log, nil)))
	return w
}

func (w *world) node(name gen.Atom) *simNode {
	if w.nodes[name] == nil {
		w.nodes[name] = &simNode{name: name, creation: 100}
		w.restart(w.nodes[name])
	}
	return w.nodes[name]
}

// restart replaces a disconnected node with a new incarnation.
func (w *world) restart(n *simNode) {
	n.creation++
	n.run.ID[0]++
	if strings.HasPrefix(string(n.name), "fixed") {
		n.creation, n.lastPID = 4, 0
	}
	n.processes, n.relays, n.monitored = make(map[gen.PID]*simProcess), make(map[gen.PID]*relaytest.Model), make(map[gen.PID]bool)
}

func (w *world) newPID(n *simNode) gen.PID {
	n.lastPID++
	return gen.PID{Node: n.name, ID: n.lastPID, Creation: int64(n.creation)}
}

func (w *world) spawn(n *simNode, receive func(message any)) *simProcess {
	p := &simProcess{pid: w.newPID(n), receive: receive}
	n.processes[p.pid] = p
	return p
}

func sortedPIDs[V any](m map[gen.PID]V) []gen.PID {
	return slices.SortedFunc(maps.Keys(m), func(a, b gen.PID) int { return cmp.Compare(a.ID, b.ID) })
}

// connect connects a node. A name that begins with "visitor" makes it a visitor, and one that begins with "hidden"
// makes it hidden.
func (w *world) connect(n *simNode) {
	w.seq++
	n.up = &NodeUp{
		Node: string(n.name), Creation: n.creation, Seq: w.seq, ConnectionID: w.seq,
		Visitor: strings.HasPrefix(string(n.name), "visitor"), Hidden: strings.HasPrefix(string(n.name), "hidden"),
	}
	w.hub = append(w.hub, *n.up)
	w.updateRelays(n, (*relaytest.Model).Connect)
}

// disconnect breaks the connection to a node. Signals in transit are lost.
func (w *world) disconnect(n *simNode, reason gen.Atom) {
	w.seq++
	w.hub = append(w.hub, NodeDown{
		Node: n.up.Node, Hidden: n.up.Hidden, Visitor: n.up.Visitor, Creation: n.up.Creation, ConnectionID: n.up.ConnectionID,
		Reason: reason, Seq: w.seq,
	})
	for _, signal := range n.in {
		signal.lost()
	}
	n.up, n.in, n.out = nil, nil, nil
	w.interruptMonitors(n)
	w.updateRelays(n, (*relaytest.Model).Disconnect)
}

// interruptMonitors triggers the server's monitors of a node's processes, as a lost connection does.
func (w *world) interruptMonitors(n *simNode) {
	for _, pid := range sortedPIDs(n.monitored) {
		w.mailbox = append(w.mailbox, func() { w.core.processDown(pid, gen.ErrNoConnection) })
	}
	clear(n.monitored)
}

// exit stops a process or a relay.
func (w *world) exit(pid gen.PID) {
	n := w.nodes[pid.Node]
	delete(n.processes, pid)
	delete(n.relays, pid)
	w.reportDown(n, pid)
	w.updateRelays(n, func(r *relaytest.Model) { r.ProcessExited(pid) })
}

// reportDown triggers the server's monitor of pid, if there is one. Like Ergo, it puts the DOWN message at the front of the
// mailbox.
func (w *world) reportDown(n *simNode, pid gen.PID) {
	if n.up == nil {
		return
	}
	n.out = append(n.out, simSignal{arrive: func() {
		if n.monitored[pid] {
			delete(n.monitored, pid)
			w.mailbox = slices.Insert(w.mailbox, 0, func() { w.core.processDown(pid, gen.ErrProcessUnknown) })
		}
	}})
}

// updateRelays applies a change to each relay of a node, and removes those that exit as a result.
func (w *world) updateRelays(n *simNode, change func(*relaytest.Model)) {
	for _, pid := range sortedPIDs(n.relays) {
		if change(n.relays[pid]); !n.relays[pid].Running() {
			delete(n.relays, pid)
		}
	}
}

func (w *world) tell(n *simNode, message ...any) {
	w.toServer(n, func() { w.core.relayMessage(etf.Tuple(message)) })
}

// toServer sends a message from a node. The server calls handle when it reads the message.
func (w *world) toServer(n *simNode, handle func()) {
	if n.up != nil {
		n.out = append(n.out, simSignal{arrive: func() { w.mailbox = append(w.mailbox, handle) }})
	}
}

func (w *world) toNode(n *simNode, arrive, lost func()) {
	if n.up == nil {
		lost()
		return
	}
	n.in = append(n.in, simSignal{arrive, lost})
}

// stepServer lets the server read the hub and one message. It returns false if there was nothing to do.
func (w *world) stepServer() bool {
	busy := len(w.hub)+len(w.mailbox) > 0
	events := w.hub
	w.hub = nil
	w.core.publish(events...)
	w.checkInvariants()
	if len(w.mailbox) > 0 {
		handle := w.mailbox[0]
		w.mailbox = w.mailbox[1:]
		handle()
		w.checkInvariants()
	}
	return busy
}

// checkInvariants panics unless the statements in the comment on feed hold.
func (w *world) checkInvariants() {
	for _, f := range w.core.feeds {
		if broken := brokenInvariant(f); broken != "" {
			panic(fmt.Sprintf("the feed of %s at %v: %s", f.node, w.now, broken))
		}
	}
}

// brokenInvariant describes the first invariant that doesn't hold for f, or returns "".
func brokenInvariant(f *feed) string {
	_, isUp := f.core.member(f.node)
	switch {
	case f.connected != (isUp || f.node == f.core.self):
		return "connected differs from core.members"
	case !f.suspended && (!f.connected || f.mayHaveRestarted):
		return "it sends although its node is down or may have restarted"
	case f.monitors && (f.suspended || f.hasRelay()):
		return "it monitors the subscribers although it is suspended or has a relay"
	case f.batch != nil && !f.hasRelay():
		return "no relay will acknowledge its batch"
	case len(f.subscribers) == 0:
		return "it has no subscribers"
	}
	for _, sub := range f.subscribers {
		switch {
		case sub.pending == nil && sub.group == nil:
			return "a subscriber is neither pending nor in a group"
		case sub.awaitsOwnNode && (f.connected || sub.pending == nil):
			return "a subscriber awaits a nodeup that it won't receive"
		case sub.ownBacklog != nil && (!f.mayHaveRestarted || sub.pending == nil):
			return "a subscriber has a stale ownBacklog"
		}
	}
	return ""
}

// stepSignals delivers the first signal in transit. It returns false if there is none.
func stepSignals(signals *[]simSignal) bool {
	if len(*signals) == 0 {
		return false
	}
	signal := (*signals)[0]
	*signals = (*signals)[1:]
	signal.arrive()
	return true
}

// settle runs the server and the connections until nothing is left to do, except for the signals in held.
func (w *world) settle(held map[*[]simSignal]bool) {
	for busy := true; busy; {
		busy = w.stepServer()
		for _, name := range slices.Sorted(maps.Keys(w.nodes)) {
			for _, signals := range []*[]simSignal{&w.nodes[name].in, &w.nodes[name].out} {
				busy = !held[signals] && stepSignals(signals) || busy
			}
		}
	}
}

// advance moves the clock. Expired timers go into the mailbox.
func (w *world) advance(d time.Duration) {
	w.now += d
	w.timers = slices.DeleteFunc(w.timers, func(t *simTimer) bool {
		if t.at <= w.now {
			w.mailbox = append(w.mailbox, func() { t.f() })
		}
		return t.at <= w.now
	})
}

func (w *world) send(to gen.PID, message any) {
	if _, up := w.core.member(to.Node); !up {
		panic(fmt.Sprintf("sending %s would connect to %s", etf.Format(message), to.Node))
	}
	n := w.nodes[to.Node]
	n.sent++
	w.toNode(n, func() {
		if p := n.processes[to]; p != nil {
			p.receive(message)
		} else if r := n.relays[to]; r != nil {
			if r.Receive(message); !r.Running() {
				w.exit(to)
			}
		}
	}, func() {
		if p := n.processes[to]; p != nil {
			p.inexact = true
		}
	})
}

func (w *world) reply(c *call) {
	n, reply := w.nodes[c.from.Node], simReply{c.ref, c.result}
	w.toNode(n, func() {
		// The reference holds the ID of the call's connection. If that connection has closed, drop the reply.
		if p := n.processes[c.from]; p != nil && c.ref.ID[0] == n.up.ConnectionID {
			p.receive(reply)
		}
	}, func() {})
}

func (w *world) monitor(pid gen.PID) error {
	n := w.nodes[pid.Node]
	if n.up == nil {
		return gen.ErrNoConnection
	}
	n.monitored[pid] = true
	w.toNode(n, func() {
		if n.processes[pid] == nil && n.relays[pid] == nil {
			w.reportDown(n, pid)
		}
	}, func() {})
	return nil
}

func (w *world) demonitor(pid gen.PID) { delete(w.nodes[pid.Node].monitored, pid) }

func (w *world) lacks(node gen.Atom, features dist.Flags) bool {
	return strings.HasPrefix(string(node), "java") || strings.HasPrefix(string(node), "python") && features == dist.FlagSpawn
}

func (w *world) startRelay(node gen.Atom, feed int64) {
	if w.lacks(node, dist.FlagSpawn) && w.nodes[node].up != nil {
		panic(fmt.Sprintf("%s can't run a relay", node))
	}
	if n := w.nodes[node]; !strings.HasPrefix(string(node), "go") {
		w.toNode(n, func() {
			pid := w.newPID(n)
			n.relays[pid] = &relaytest.Model{
				Feed:  feed,
				Run:   n.run,
				Tell:  func(tag gen.Atom, body any) { w.tell(n, tag, pid, body) },
				Alive: func(pid gen.PID) bool { return n.processes[pid] != nil },
				Send: func(to gen.PID, message any) {
					if p := n.processes[to]; p != nil {
						p.receive(message)
					}
				},
			}
			n.relays[pid].Connect()
		}, func() {})
	}
}

func (w *world) after(d time.Duration, f func()) (cancel func()) {
	t := &simTimer{at: w.now + d, f: f}
	w.timers = append(w.timers, t)
	return func() { t.f = func() {} }
}
