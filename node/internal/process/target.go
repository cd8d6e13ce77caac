package process

import (
	"errors"
	"fmt"
	"math/big"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
	"gonode/node/internal/peers"
)

// Target receives the signals to a process: a service (package serve), a mailbox (package node), an actor (package
// ergo) or a kernel process (package kernel). Its methods are called in the order in which the signals arrived, and
// must not block.
type Target interface {
	// Deliver delivers a message or a cast. If it returns an error, the message is counted as dropped.
	Deliver(Message) error

	// Call delivers a gen_server call. Any goroutine may reply to it.
	Call(*Inbound)

	// Exit delivers an exit signal. If it returns an error, the process exits with that error as its reason.
	Exit(Exit) error

	// Inspect replies with the state of the process, a map[string]string.
	Inspect(*Inbound)
}

// DrainExempt is a Target that keeps accepting calls while the node drains.
type DrainExempt interface {
	Target
	ExemptFromDrain()
}

// Server is the Target of an actor that serves all nodes, such as an event server. Other nodes cannot stop it, and
// sending to a slow node never blocks it.
type Server interface {
	DrainExempt
	ServesAll()
}

// Message is a message to a process.
type Message struct {
	From, To gen.PID  // zero if unknown
	Name     gen.Atom // the name to which it was sent, if any
	Alias    gen.Ref  // the alias to which it was sent, if any
	Priority bool     // a priority message (OTP 28)
	Cast     bool     // it was sent by gen_server:cast/2
	Own      bool     // this node has created it, even if From is on another node, as for the Down message of a monitor

	// Body is a term, or an etf.Raw if the Target decodes its messages itself. An actor receives Go values from local
	// processes unchanged.
	Body any

	Trace *Trace // nil if the message has no trace token

	Conn *peers.Conn // the sender's connection; nil if the sender is a local actor
}

// Decode stores the body in the value that v points to, as etf.Unmarshal does.
func (m *Message) Decode(v any) error { return Decode(m.Conn, m.Body, v) }

// AbortIfMalformed closes the connection if err, an error from handling a received term, means that the term is
// malformed. c may be nil.
func AbortIfMalformed(c *peers.Conn, received any, err error) {
	if c == nil || !isDecodeError(err) {
		return
	}
	// User code returns the same kind of error for data that it decodes itself, so decode the term without user code.
	if err := etf.Convert(received, new(any)); isDecodeError(err) {
		c.Abort(&dist.ConnError{Reason: dist.ReasonConnectionClosed, Err: err})
	}
}

func isDecodeError(err error) bool {
	_, ok := errors.AsType[*etf.DecodeError](err)
	return ok
}

// Overloaded is the reply to a call when the receiver's queue is full.
var Overloaded = &etf.Error{Reason: gen.Atom("overloaded")}

// Exit is an exit signal to a process.
type Exit struct {
	From, To gen.PID
	Reason   error
	Linked   bool // sent because a linked process exited or became unreachable, rather than by exit/2
}

// Reply sends a message in response to m. It never blocks. The error can be ignored unless the message
// contains user values, which may fail to encode.
func (m *Message) Reply(to gen.PID, message any) error { return m.reply(to, message, false) }

// ReplyOutcome is like Reply, but for the outcome of a function; see dist.Signal.Outcome.
func (m *Message) ReplyOutcome(to gen.PID, message any) error { return m.reply(to, message, true) }

func (m *Message) reply(to gen.PID, message any, isOutcome bool) error {
	if m.Conn == nil || to.Node == "" {
		return nil
	}
	sig := &dist.Signal{Kind: dist.KindSend, Reply: true, Outcome: isOutcome, From: m.To, To: to, Token: m.Trace.Token(), Message: message}
	return m.Conn.Towards(to.Node).Post(sig)
}

// Processes is the runtime that runs the processes. Package ergo implements it.
type Processes interface {
	// Target receives the signals to processes that were not added to the Table.
	Target

	// Whereis returns the process that is registered under a name.
	Whereis(name gen.Atom) (gen.PID, bool)

	// NameOf returns the registered name of a process, or "".
	NameOf(gen.PID) gen.Atom

	// Exists reports whether there is such a process.
	Exists(gen.PID) bool

	// Watch arranges for Relations.Ended to be called when the process exits. It fails if the process has already
	// exited.
	Watch(gen.PID) error

	// Stop makes a process exit with reason. gen.TerminateReasonKill stops it even if it is busy.
	Stop(pid gen.PID, reason error)
}

// System handles the signals that the node itself has to respond to. Package kernel implements it. Its methods must not
// block.
type System interface {
	// Named returns the Target for a name that belongs to the node itself, such as rex, or nil for any other name. The
	// Target for the empty name receives the signals to the node's pid.
	Named(name gen.Atom) Target

	// Spawn handles a spawn request.
	Spawn(c *peers.Conn, request *dist.Signal)

	// Sys handles a system message, such as the one from sys:get_state/1, on behalf of target.
	Sys(in *Inbound, target Target)

	// Undeliverable is called for each message sent to a name that is not registered.
	Undeliverable(Message)
}

// AddressText formats a process address for error messages.
func AddressText(to any) string {
	switch to := to.(type) {
	case gen.ProcessID:
		return fmt.Sprintf("%s on %s", string(to.Name), string(to.Node))
	case gen.Atom:
		return string(to)
	case gen.PID:
		return etf.Format(to) + " on " + string(to.Node)
	}
	return fmt.Sprint(to)
}

// SizeOf returns the approximate size of a term in memory.
func SizeOf(term any) int {
	size := 16
	switch t := term.(type) {
	case []byte:
		size += len(t)
	case string:
		size += len(t)
	case *big.Int:
		size += t.BitLen() / 8
	case etf.BitString:
		size += len(t.Bytes)
	case etf.Tuple:
		size += sizeOfAll(t)
	case etf.List:
		size += sizeOfAll(t)
	case etf.ImproperList:
		size += sizeOfAll(t.Elems) + SizeOf(t.Tail)
	case etf.Map:
		for _, p := range t {
			size += SizeOf(p.Key) + SizeOf(p.Value)
		}
	case etf.Record:
		for _, f := range t.Fields {
			size += SizeOf(f.Value)
		}
	case etf.Fun:
		size += sizeOfAll(t.Free)
	case etf.Raw:
		size += t.Size()
	}
	return size
}

func sizeOfAll(terms []any) (size int) {
	for _, t := range terms {
		size += SizeOf(t)
	}
	return size
}

// Decode stores a term or an etf.Raw in the value that v points to. If the term is malformed, Decode closes c, which
// may be nil.
func Decode(c *peers.Conn, received, v any) error {
	if large, ok := received.(dist.TooLarge); ok {
		_, err := large.MarshalETF()
		return &etf.ValueError{What: err.Error()} // not etf.Convert's error, which would confusingly mention MarshalETF
	}
	err := etf.Convert(received, v)
	AbortIfMalformed(c, received, err)
	return err
}
