package health

import (
	"slices"
	"strings"
	"time"
)

var mailboxesRule = rule{
	area:  "mailboxes",
	kinds: []string{KindMailbox},
	needs: []Query{QueryProcesses},
	find:  perNode(mailboxes),
}

const (
	backlog     = 10    // a mailbox of this length is a problem if callers are waiting
	longMailbox = 10000 // a mailbox of this length is a problem even without callers
)

// Mailbox describes a process, and the length of its mailbox.
type Mailbox struct {
	Messages   int64    `json:"messages,omitempty"`
	Name       string   `json:"name"`            // its registered name, or its pid
	Stack      []string `json:"stack,omitempty"` // Module:Function/Arity, the innermost call first
	Waits      bool     `json:"waits,omitempty"` // the process is blocked in a receive
	Reductions int64    `json:"reductions,omitempty"`

	// Calls is the chain of pending calls: this process is calling Calls[0], which is calling Calls[1], and so on.
	Calls []Mailbox `json:"calls,omitempty"`
}

// activity is a well-known reason for a process to wait.
type activity struct {
	functions []string // prefixes of the stack frames that identify it
	does, fix string
	isCall    bool // the process is calling another process
	mayIdle   bool // healthy processes may wait here indefinitely
}

// waitActivities is ordered from the most specific to the most general.
var waitActivities = []activity{
	{functions: []string{"Elixir.DBConnection.Holder:checkout"}, does: "is waiting for a database connection from the pool",
		fix: "Check that the database is up, look for slow queries, or enlarge the pool."},
	{functions: []string{"Elixir.NimblePool:checkout", "poolboy:"}, does: "is waiting for a connection from a pool",
		fix: "Find out what keeps the pool busy, such as a slow server, or enlarge the pool."},
	{functions: []string{"prim_inet:connect", "gen_tcp:connect", "socket:connect", "ssl:connect"}, does: "is waiting for a server to accept its connection",
		fix: "Check the server that it connects to, and the firewalls on the way."},
	{functions: []string{"httpc:", "Elixir.Finch.", "Elixir.Mint.", "hackney", "gun:await"}, does: "is waiting for data from the network",
		fix: "Check the server that it talks to."},
	{functions: []string{"prim_inet:", "gen_tcp", "prim_socket:", "socket:", "ssl:", "tls_", "ssl_gen_statem:", "gen_udp:"},
		does: "is waiting for data from the network", fix: "Check the server that it talks to.", mayIdle: true},
	{functions: []string{"prim_file:", "file:", "file_io_server:"}, does: "is waiting for disk I/O", fix: "Check the host's disks."},
	{functions: []string{"gen:do_call", "gen:call", "gen_server:call", "erpc:call", "rpc:call"}, does: "is waiting for a reply from another process",
		fix: "Check the process that it calls.", isCall: true},
	{functions: []string{"timer:sleep", "Elixir.Process:sleep"}, does: "is sleeping instead of handling messages",
		fix: "Check the code that sleeps."},
}

// waitsIn returns the activity that matches the process's stack, or nil.
func (m *Mailbox) waitsIn() *activity {
	for i := range waitActivities {
		if m.isInFunction(waitActivities[i].functions...) {
			return &waitActivities[i]
		}
	}
	return nil
}

// isInFunction reports whether one of the five innermost stack frames starts with one of the given prefixes.
func (m *Mailbox) isInFunction(functions ...string) bool {
	return slices.ContainsFunc(m.Stack[:min(len(m.Stack), 5)], func(frame string) bool {
		return slices.ContainsFunc(functions, func(f string) bool { return strings.HasPrefix(frame, f) })
	})
}

// mayBeStuck reports whether a process that makes no progress deserves a warning even though its mailbox is short. Processes
// often leave messages unread on purpose, so the stack must match one of waitActivities. Unregistered processes tend to
// accumulate late replies, so they must also have more than a few messages.
func (m *Mailbox) mayBeStuck() bool {
	const few = 100
	return m.Waits && m.waitsIn() != nil && (!strings.HasPrefix(m.Name, "<") || m.Messages >= few)
}

// chain returns m.Calls up to and including the first process that is waiting for something other than a reply. Stopping
// there hides the internal processes of libraries such as ssl.
func (m *Mailbox) chain() []Mailbox {
	for i, caller := range append([]Mailbox{*m}, m.Calls...) {
		if waits := caller.waitsIn(); waits != nil && !waits.isCall {
			return m.Calls[:i]
		}
	}
	return m.Calls
}

// queuedAt returns the mailbox that holds the requests of the blocked callers. It returns nil if the requests aren't in a
// mailbox, for example because a pool keeps them in its state.
func (n *Node) queuedAt(b *blockage) *Mailbox {
	all := n.Samples[len(n.Samples)-1].Mailboxes
	i := slices.IndexFunc(all, func(m Mailbox) bool { return m.Name == b.target() && 2*m.Messages >= b.Count })
	if i < 0 {
		return nil
	}
	return &all[i]
}

// progress compares a mailbox in the latest sample with the preceding samples that contain it. It returns the time
// until the mailbox will be empty (0 if it isn't shrinking), whether it has grown recently, and whether its process is
// stuck.
func (n *Node) progress(m Mailbox) (emptyIn time.Duration, grows, isStuck bool) {
	last, seen := n.Samples[len(n.Samples)-1], 0
	for _, s := range slices.Backward(n.Samples) {
		i := slices.IndexFunc(s.Mailboxes, func(old Mailbox) bool { return old.Name == m.Name })
		if i < 0 {
			break
		}
		seen++
		growth := m.Messages - s.Mailboxes[i].Messages
		if growth < 0 {
			emptyIn = time.Duration(float64(last.At.Sub(s.At)) * float64(m.Messages) / float64(-growth))
		}
		// Even a stuck process uses a few reductions for each of our queries and each new message, so allow a margin.
		if seen == Confirmations {
			grows, isStuck = growth > 0, m.Reductions-s.Mailboxes[i].Reductions < 100+2*growth
		}
	}
	return emptyIn, grows, isStuck && emptyIn == 0
}

// mailboxes finds processes that can't keep up with their messages. The level is Bad if callers aren't being served, or
// if a process with a long mailbox is stuck. If several processes are blocked by the same process, only the longest
// mailbox is reported.
func mailboxes(v *view, n *Node) (found []Problem) {
	if len(n.Samples) == 0 {
		return nil
	}
	blockages, where, reported := n.blockages(), v.short[n.Name], map[string]bool{}
	for _, m := range n.Samples[len(n.Samples)-1].Mailboxes {
		emptyIn, grows, isStuck := n.progress(m)
		messages := several(m.Messages, "message", "messages") + " in its mailbox"
		text := Module(m.Name) + " on " + where + " has " + messages
		why, fix, cause := explain(m)
		isBad := isStuck && (m.Messages >= longMailbox || m.isDeadlocked())
		isWarning := m.Messages >= longMailbox || isStuck && m.mayBeStuck()
		if i := slices.IndexFunc(blockages, func(b blockage) bool { return b.target() == m.Name && n.queuedAt(&b) != nil }); i >= 0 {
			b := blockages[i]
			isBacklog := m.Messages >= backlog && emptyIn == 0
			callersGiveUp := grows && m.Messages >= b.Count+b.Unseen+backlog // callers that time out leave their requests in the mailbox
			isBad = isBad || b.level == Bad || isBacklog && (!b.served || callersGiveUp)
			isWarning = isWarning || b.level == Warn || isBacklog
			text = b.atLeast("At least ") + several(b.Count, "caller is", "callers are") + " waiting for " + Module(m.Name) + " on " + where +
				", which has " + messages
			why += " The callers are waiting in " + Module(b.Place) + ". " + strings.TrimSpace(b.describe())
		} else if emptyIn > 0 {
			why = "The backlog is shrinking, and will be gone in about " + duration(emptyIn) + "."
			fix = "Nothing needs to be done unless that is too late."
		}
		if !isBad && !isWarning || reported[badIf(isBad)+cause.Name] || reported[Bad+cause.Name] {
			continue
		}
		reported[badIf(isBad)+cause.Name] = true
		p := Problem{
			Kind:  KindMailbox,
			about: withoutPID(m.Name),
			Level: badIf(isBad),
			Text:  text,
			many:  "have processes that can't keep up with their messages",
			Note:  count(m.Messages) + " queued",
			Why:   why,
			Stack: frames(cause.Stack),
			Fix:   fix,
			Run:   command("gonode top %s --sort messages", n.Name),
		}
		found = append(found, v.blame(p, v.serviceAwaitedBy(m)))
	}
	return found
}

func (m *Mailbox) isDeadlocked() bool {
	return slices.ContainsFunc(m.chain(), func(called Mailbox) bool { return called.Name == m.Name })
}

// explain describes what a process is doing, and returns the process that is ultimately blocking it.
func explain(m Mailbox) (why, fix string, cause Mailbox) {
	why, cause = Module(m.Name), m
	for _, cause = range m.chain() {
		why += " is waiting for a reply from " + Module(cause.Name)
		if cause.Name == m.Name {
			return why + ". This is a deadlock.", "Restart " + Module(m.Name) + ". Two processes must not call each other.", m
		}
		why += ", which"
	}
	does, fix := "is busy with one message", "Check its code to see why that takes so long."
	switch waits := cause.waitsIn(); {
	case waits != nil:
		does, fix = waits.does, waits.fix
	case cause.Name != m.Name && len(cause.Stack) == 0: // no stack: the process is remote, is hibernating, or has just exited
		does, fix = "hasn't replied", "Check "+Module(cause.Name)+"."
	case cause.Name != m.Name && cause.Waits && cause.isInFunction("gen_server:loop", "gen_statem:loop"):
		does, fix = "has received the request but hasn't replied, as an exhausted pool would", "Find out what "+Module(cause.Name)+" is waiting for."
	case len(cause.Stack) == 0 || cause.isInFunction("gen_server:loop", "gen_statem:loop", "gen_event:fetch_msg"):
		does, fix = "is receiving messages faster than it can handle them", "Send it fewer messages, or spread its work over several processes."
	case cause.Waits:
		does, fix = "is waiting for a specific message and ignoring all others", "Check its code to see what it is waiting for."
	}
	return why + " " + does + ".", fix, cause
}
