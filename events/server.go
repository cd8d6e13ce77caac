package events

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
)

// NewServer returns a factory for the process through which Erlang, Elixir and Go processes subscribe to the
// events of hub. By default, every node runs one; see node.Config.EventNames.
//
// The section "Guarantees" in docs/events.md states what subscribers can rely on. The special cases follow.
//
// A subscription ends when the subscriber exits, when this node restarts, or when the subscriber's node restarts its
// distribution. The subscriptions of visitors, and of nodes without monitors, such as C and Java nodes, end with the
// connection.
//
// The server starts one process, the relay, on each Erlang node that has subscribers. The relay makes sure that no event is
// lost or repeated. It exits when the last of these subscriptions ends, when this node has restarted, or after 20 minutes
// without a connection. An event in transit can be lost with the connection before the relay has started, and on Go, C and Java
// nodes, which have no relay. A killed relay is replaced, but events may then repeat.
//
// If this node is cut off or paused, its connections to healthy nodes end too. When the subscriber's node has reconnected, the
// server therefore waits up to three seconds for the others, and omits the nodes that have returned without a restart. Replies
// wait as well. Subscribers with the option connection_id are still told about each connection. So are all subscribers if the
// node's epmd module reuses creations, because a restart can't be ruled out then.
//
// docs/events.md shows how to subscribe, and lists the server's requests and options.
func NewServer(hub *Hub) gen.ProcessFactory {
	return func() gen.ProcessBehavior { return &server{hub: hub} }
}

// server is the process that NewServer creates. It passes its messages to a core, and performs the core's effects.
type server struct {
	act.Actor
	hub  *Hub
	core *core

	sub      *Subscription
	notified atomic.Bool // a newEvents message is already in the mailbox
}

// The messages that the server sends to itself.
type (
	newEvents struct{} // its subscription has new events
	timeout   func()   // a timer of the core has expired
)

// Init implements act.ActorBehavior.
func (s *server) Init(...any) error {
	s.SetTrapExit(true) // keep running when a linked process exits
	node, pid := s.Node(), s.PID()
	s.core = newCore(pid.Node, s, cmp.Or(s.hub.Logger, slog.Default()))
	s.sub = s.hub.Subscribe(context.Background(), Visitors(), Notify(func() { // closed by Terminate
		if s.notified.Swap(true) {
			return
		}
		if err := node.Send(pid, newEvents{}); err != nil {
			s.notified.Store(false)
		}
	}))
	s.readEvents()
	return nil
}

// ProcessRun implements gen.ProcessBehavior. It stops the relays when the server exits. Doing that in Terminate would be
// too late on a plain Ergo node, which closes its connections without waiting for Terminate.
func (s *server) ProcessRun() error {
	err := s.Actor.ProcessRun()
	if err != nil {
		s.core.close()
	}
	return err
}

// Terminate implements act.ActorBehavior.
func (s *server) Terminate(error) {
	if s.sub != nil {
		s.sub.Close()
	}
}

// HandleMessage implements act.ActorBehavior.
func (s *server) HandleMessage(_ etf.PID, message any) error {
	s.readEvents()
	switch m := message.(type) {
	case newEvents, gen.MessageExitPID:
	case timeout:
		m()
	case gen.MessageDownPID:
		s.core.processDown(m.PID, m.Reason)
	default:
		if !s.core.relayMessage(message) {
			s.handleCast(message)
		}
	}
	return nil
}

// handleCast handles a request that has arrived as a cast or as a plain message.
func (s *server) handleCast(message any) {
	if t, _ := message.(etf.Tuple); len(t) == 2 && t[0] == etf.Atom("$gen_cast") {
		message = t[1]
	}
	r, err := parseRequest(message)
	if err != nil {
		s.Log().Debug("ignoring a message: %s", err)
		return
	}
	s.core.request(r, nil)
}

// HandleCall implements act.ActorBehavior.
func (s *server) HandleCall(from etf.PID, ref etf.Ref, message any) (any, error) {
	s.readEvents()
	switch message {
	case atomSubscribe, atomUnsubscribe:
		message = etf.Tuple{message, from}
	case atomMembers:
		message = etf.Tuple{message, etf.List{}}
	case atomForms:
		return s.hub.Forms != nil && s.hub.Forms(string(from.Node)), nil
	}
	r, err := parseRequest(message)
	if err != nil {
		s.Log().Debug("refusing a call: %s", err)
		return etf.Tuple{atomError, atomBadArg}, nil
	}
	if r.action == atomMembers {
		r.pid = from
	}
	s.core.request(r, &call{from: from, ref: ref})
	return nil, nil // no reply here; the core sends it
}

// HandleInspect implements act.ActorBehavior.
func (s *server) HandleInspect(etf.PID, ...string) map[string]string { return s.core.counts() }

// readEvents passes new events to the core. The server calls it before handling each request, because the sender may be
// reacting to an event that the core hasn't seen yet.
func (s *server) readEvents() {
	s.notified.Store(false) // reset before reading, so that any later event triggers a new message
	var events []nodeEvent
	for ev, ok := s.sub.TryNext(); ok; ev, ok = s.sub.TryNext() {
		switch ev := ev.(type) {
		case nodeEvent:
			events = append(events, ev)
		case Skipped:
			s.core.log.Warn("the event server was too slow and skipped events", "count", ev.Count)
		}
	}
	if len(events) > 0 {
		s.core.publish(events...)
	}
}

// The methods below implement the effects interface. They ignore send errors, because monitors and the hub report failures.

func (s *server) send(to etf.PID, message any) { _ = s.SendPID(to, message) }

func (s *server) reply(c *call) { _ = s.SendResponse(c.from, c.ref, c.result) }

func (s *server) monitor(pid etf.PID) error {
	if err := s.MonitorPID(pid); !errors.Is(err, gen.ErrTargetExist) {
		return err
	}
	return nil
}

func (s *server) demonitor(pid etf.PID) { _ = s.DemonitorPID(pid) }

func (s *server) lacks(node etf.Atom, features dist.Flags) bool {
	return s.hub.PeerLacks != nil && s.hub.PeerLacks(string(node), features)
}

func (s *server) startRelay(node etf.Atom, feed int64) {
	rex := etf.ProcessID{Name: "rex", Node: node}
	_ = castRelay(s.PID(), feed, func(message any) error { return s.SendProcessID(rex, message) })
}

func (s *server) after(d time.Duration, f func()) (cancel func()) {
	node, pid := s.Node(), s.PID()
	canceled := false // the timeout may already be in the mailbox when it is canceled; only the server's process uses this
	timer := time.AfterFunc(d, func() {
		_ = node.Send(pid, timeout(func() {
			if !canceled {
				f()
			}
		}))
	})
	return func() {
		canceled = true
		timer.Stop()
	}
}
