// Package protected guards remote Erlang processes that would crash on an unexpected signal. If global_name_server exits,
// the whole node halts. exit(Pid, kill) causes that, and so does a single invalid message, for example a cast of the
// tuple {lock_set, notapid, true, [], 1}. If a pg scope crashes, it restarts without its members.
//
// Only a [Message] may be sent to a protected process, and this package only creates valid ones.
//
// global_name_server and the scopes named pg and Phoenix.PubSub are recognized by name. Any other scope is recognized
// once the two nodes have exchanged messages about it. A message to a pid is only checked once that pid has been
// associated with one of these processes.
package protected

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
)

// GlobalNameServer is the registered name of the server of Erlang's global module.
const GlobalNameServer gen.Atom = "global_name_server"

// isProtected reports whether the process with this name is protected on every node. Scopes with other names are added
// with Learn.
func isProtected(name gen.Atom) bool {
	switch name {
	case GlobalNameServer, "pg", "Elixir.Phoenix.PubSub":
		return true
	}
	return false
}

// Processes holds the known protected processes of one remote node. A nil or empty value still protects the well-known
// names. Its methods may be called from any goroutine.
type Processes struct {
	mu      sync.Mutex
	learned atomic.Pointer[[]process] // the slice is replaced, never modified
}

// process is a protected process. Its pid is zero if only the name is known, and its name is empty if only the pid is
// known.
type process struct {
	name     gen.Atom
	pid      gen.PID
	harmless bool // set by Release: the process turned out not to need protection
}

// maxLearned limits the number of processes per node. The oldest are dropped first.
const maxLearned = 100

// Learn marks a process as protected. name or pid may be zero if it is unknown. Learn returns false if the process was
// known already.
func (p *Processes) Learn(name gen.Atom, pid gen.PID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.all()
	if slices.ContainsFunc(all, func(known process) bool { return known.name == name && known.pid == pid }) {
		return false
	}
	all = append(slices.Clone(all), process{name: name, pid: pid})
	all = all[max(len(all)-maxLearned, 0):]
	p.learned.Store(&all)
	return true
}

// Release undoes a call to Learn with the same arguments. Repeating that call doesn't protect the process again.
func (p *Processes) Release(name gen.Atom, pid gen.PID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := slices.Clone(p.all())
	for i := range all {
		if all[i].name == name && all[i].pid == pid {
			all[i].harmless = true
		}
	}
	p.learned.Store(&all)
}

// Resolved records the pid of a registered process. It protects the pid if the name is protected.
func (p *Processes) Resolved(name gen.Atom, pid gen.PID) {
	if _, protected := p.receiver(&dist.Signal{Target: dist.ToName, ToName: name}); protected {
		p.Learn(name, pid)
	}
}

func (p *Processes) all() []process {
	if p == nil {
		return nil
	}
	if all := p.learned.Load(); all != nil {
		return *all
	}
	return nil
}

// Check returns an error if a signal could crash a protected process. If the signal carries a [Message], Check also marks
// its receiver as protected.
func (p *Processes) Check(s *dist.Signal) error {
	switch s.Kind {
	case dist.KindSend, dist.KindExit2, dist.KindLink:
	default:
		return nil
	}
	name, protected := p.receiver(s)
	if _, valid := s.Message.(Message); valid {
		if !protected && p != nil {
			p.Learn(s.ToName, s.To)
		}
		return nil
	}
	switch {
	case !protected:
		return nil
	case name == GlobalNameServer:
		return fmt.Errorf("%s to global_name_server: %w, because it could halt that node: "+
			"use Node.RPC to call functions of module global", s.Kind, gen.ErrNotAllowed)
	}
	return fmt.Errorf("%s to a scope of process groups: %w, because it could remove all members on that node: "+
		"use package pg",
		s.Kind, gen.ErrNotAllowed)
}

// receiver reports whether the receiver of a signal is protected, and returns its name if that is known.
func (p *Processes) receiver(s *dist.Signal) (gen.Atom, bool) {
	switch s.Target {
	case dist.ToName:
		if isProtected(s.ToName) {
			return s.ToName, true
		}
		for _, known := range p.all() {
			if known.name != "" && known.name == s.ToName && !known.harmless {
				return known.name, true
			}
		}
	case dist.ToPID:
		all := p.all()
		for i := range all {
			known := all[i].pid
			if s.To.Creation == 0 { // ignore the creation: OTP 23 accepts creation 0 in its own pids
				known.Creation = 0
			}
			if known == s.To && !all[i].harmless {
				return all[i].name, true
			}
		}
	}
	return "", false
}

// Message is a message to a protected process.
type Message struct {
	term    etf.Tuple
	begins  bool // the message starts a session
	session *Session
}

// Session ensures that joins and leaves are only sent on the connection that carried the member list. After that
// connection closes, the remote scope may have missed a join, and would crash on the matching leave. The zero value
// accepts no joins or leaves. A Session is not safe for concurrent use.
type Session struct{ conn any }

// In returns a copy of m that belongs to session s.
func (m Message) In(s *Session) Message {
	m.session = s
	return m
}

// Takes reports whether m may be sent on conn, a comparable value that identifies a connection. If m is a Sync message,
// Takes binds its session to conn.
func (m Message) Takes(conn any) bool {
	if m.session == nil {
		return true
	}
	if m.begins {
		m.session.conn = conn
	}
	return m.session.conn == conn
}

// MarshalETF implements etf.Marshaler.
func (m Message) MarshalETF() (any, error) { return m.term, nil }

func cast(elems ...any) Message {
	return Message{term: etf.Tuple{gen.Atom("$gen_cast"), etf.Tuple(elems)}}
}

// InSync returns the message that makes global:sync/0 return on a visible peer. Send it to the peer's global_name_server,
// which then treats the node named self as synchronized, and stops waiting for that node's locks and names. Send it when
// the connection is up and after every init_connect. Sending it more often is harmless.
func InSync(self gen.Atom) Message { return cast(gen.Atom("in_sync"), self, true) }

// GetKnown returns a request to which global_name_server replies with {tag, Nodes}.
func GetKnown(self gen.PID, tag gen.Atom) Message {
	return Message{term: etf.Tuple{gen.Atom("$gen_call"), etf.Tuple{self, tag}, gen.Atom("get_known")}}
}

// The following functions return the messages that pg scopes exchange in OTP 23 to 28. Later releases also understand
// them. Package pg sends them in the order that a scope expects.

// Discover returns the message that introduces a scope of this node to another scope, which then replies with its
// members.
func Discover(self gen.PID) Message { return Message{term: etf.Tuple{gen.Atom("discover"), self}} }

// Group is a process group with some of its members.
type Group struct {
	Name    any
	Members []gen.PID // not empty
}

// Sync returns the message that lists all of this node's group members.
func Sync(self gen.PID, groups []Group) Message {
	list := make(etf.List, len(groups))
	for i, g := range groups {
		list[i] = etf.Tuple{g.Name, g.Members}
	}
	m := cast(gen.Atom("sync"), self, list)
	m.begins = true
	return m
}

// Join returns the message that adds processes of this node to a group.
func Join(self gen.PID, group Group) Message {
	return Message{term: etf.Tuple{gen.Atom("join"), self, group.Name, group.Members}}
}

// Leave returns the message that removes processes of this node from a group.
func Leave(self gen.PID, group Group) Message {
	return Message{term: etf.Tuple{gen.Atom("leave"), self, group.Members, etf.List{group.Name}}}
}
