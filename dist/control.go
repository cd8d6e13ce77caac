package dist

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"gonode/etf"
)

// Operation codes ("Protocol between Connected Nodes" in the ERTS user's guide). NODE_LINK (5) is omitted because, like
// OTP, this package closes the connection if it receives one.
const (
	opLink               = 1
	opSend               = 2
	opExit               = 3
	opUnlink             = 4
	opRegSend            = 6
	opGroupLeader        = 7
	opExit2              = 8
	opMonitorP           = 19
	opDemonitorP         = 20
	opMonitorPExit       = 21
	opSendSender         = 22
	opPayloadExit        = 24
	opPayloadExit2       = 26
	opPayloadMonitorExit = 28
	opSpawnRequest       = 29
	opSpawnReply         = 31
	opAliasSend          = 33
	opUnlinkID           = 35
	opUnlinkIDAck        = 36
	opAltactSigSend      = 37
)

// tracedOps maps an operation to its variant that carries a trace token.
var tracedOps = []uint64{
	opSend: 12, opExit: 13, opRegSend: 16, opExit2: 18,
	opSendSender: 23, opPayloadExit: 25, opPayloadExit2: 27, opSpawnRequest: 30, opSpawnReply: 32, opAliasSend: 34,
}

// Flags of ALTACT_SIG_SEND. Unknown flags are ignored.
const (
	altPriority = 1
	altToken    = 2
	altAlias    = 4
	altName     = 8
	altExit     = 16
)

// control appends the control tuple of s, and reports whether a message must follow the tuple. A table of functions in
// place of the switch would make s escape to the heap.
func (e *encoder) control(s *Signal, f Flags) (message bool) {
	switch s.Kind {
	case KindSend:
		e.send(s, f)
		return true
	case KindExit:
		return e.exit(s, f, opExit, opPayloadExit)
	case KindExit2:
		return e.exit(s, f, opExit2, opPayloadExit2)
	case KindDown:
		return e.exit(s, f, opMonitorPExit, opPayloadMonitorExit)
	case KindLink:
		e.tuple(opLink)
		e.pid(s.From)
		e.pid(s.To)
	case KindUnlinkID:
		if f.Has(FlagUnlinkID) {
			e.tuple(opUnlinkID)
			e.term(s.ID)
		} else {
			e.tuple(opUnlink)
		}
		e.pid(s.From)
		e.pid(s.To)
	case KindUnlinkAck:
		e.require(f, FlagUnlinkID)
		e.tuple(opUnlinkIDAck)
		e.term(s.ID)
		e.pid(s.From)
		e.pid(s.To)
	case KindMonitor:
		e.monitor(s, f, opMonitorP)
	case KindDemonitor:
		e.monitor(s, f, opDemonitorP)
	case KindSpawnRequest:
		e.require(f, FlagSpawn)
		e.tuple(opSpawnRequest)
		e.ref(s.Ref)
		e.pid(s.From)
		e.pid(s.GroupLeader)
		e.term(etf.Tuple{s.Module, s.Function, s.Arity})
		e.term(s.Options)
		e.token(s, f)
		return true
	case KindSpawnReply:
		e.tuple(opSpawnReply)
		e.ref(s.Ref)
		e.pid(s.To)
		e.term(s.SpawnFlags)
		e.term(s.Result)
		e.token(s, f)
	default:
		e.err = errors.New("such signals can only be received")
	}
	return false
}

func (e *encoder) send(s *Signal, f Flags) {
	switch {
	case s.Target == ToAlias && f.Has(FlagAltactSig):
		flags := altAlias
		if s.traced(f) {
			flags |= altToken
		}
		e.tuple(opAltactSigSend)
		e.term(flags)
		e.pid(s.From)
		e.ref(s.ToAlias)
	case s.Target == ToAlias:
		e.require(f, FlagAlias)
		e.tuple(opAliasSend)
		e.pid(s.From)
		e.ref(s.ToAlias)
	case s.Target == ToName:
		e.tuple(opRegSend)
		e.pid(s.From)
		e.atom("") // unused field that once held the cookie
		e.atom(s.ToName)
	case s.From.Node != "" && f.Has(FlagSendSender):
		e.tuple(opSendSender)
		e.pid(s.From)
		e.pid(s.To)
	default:
		e.tuple(opSend)
		e.atom("") // unused field that once held the cookie
		e.pid(s.To)
	}
	e.token(s, f)
}

// exit appends the control tuple of an exit or down signal. If the peer supports FlagExitPayload, the exit reason follows
// the tuple as its message. Otherwise, the reason goes inside the tuple.
func (e *encoder) exit(s *Signal, f Flags, op, payloadOp byte) (message bool) {
	message = f.Has(FlagExitPayload)
	if message {
		op = payloadOp
	}
	e.tuple(op)
	if s.Kind == KindDown && s.isFromName() {
		e.atom(s.FromName)
	} else {
		e.pid(s.From)
	}
	e.pid(s.To)
	if s.Kind == KindDown {
		e.ref(s.Ref)
	}
	if !message {
		e.term(s.Message)
	}
	return message
}

// isFromName reports whether a down signal names its process by FromName. If From is unset, it does so even if FromName is
// empty, because the empty atom is a valid registered name.
func (s *Signal) isFromName() bool { return s.FromName != "" || s.From.Node == "" }

func (e *encoder) monitor(s *Signal, f Flags, op byte) {
	e.require(f, FlagDistMonitor|FlagDistMonitorName) // like OTP, require both flags for any monitor
	e.tuple(op)
	e.pid(s.From)
	if s.Target == ToName {
		e.atom(s.ToName)
	} else {
		e.pid(s.To)
	}
	e.ref(s.Ref)
}

// require sets e.err unless the peer supports the features in want.
func (e *encoder) require(f, want Flags) {
	if !f.Has(want) {
		e.err = ErrUnsupported
	}
}

// tuple begins a control tuple. The functions below append elements to it.
func (e *encoder) tuple(op byte) {
	const smallTuple, smallInteger = 104, 97
	e.buf = append(e.buf, smallTuple, 1, smallInteger, op)
	e.arity = len(e.buf) - 3
}

func (e *encoder) pid(p etf.PID)   { e.element(e.terms.AppendPID(e.buf, p)) }
func (e *encoder) atom(a etf.Atom) { e.element(e.terms.AppendAtom(e.buf, a)) }
func (e *encoder) ref(r etf.Ref)   { e.element(e.terms.AppendRef(e.buf, r)) }
func (e *encoder) term(v any)      { e.element(e.terms.AppendTerm(e.buf, v)) }

func (e *encoder) element(buf []byte, err error) {
	e.buf = buf
	e.buf[e.arity]++
	if e.err == nil {
		e.err = err
	}
}

// tupleReader reads the elements of a control tuple.
type tupleReader struct {
	etf.Reader
	left int // number of unread elements; negative if the tuple is too short
}

func (r *tupleReader) pid() etf.PID   { r.left--; return r.PID() }
func (r *tupleReader) atom() etf.Atom { r.left--; return r.Atom() }
func (r *tupleReader) ref() etf.Ref   { r.left--; return r.Ref() }
func (r *tupleReader) uint() uint64   { r.left--; return r.Uint() }
func (r *tupleReader) term() any      { r.left--; return r.Term() }

// control reads a control tuple into s. It returns true if a message follows.
func (r *tupleReader) control(s *Signal) (message bool, err error) {
	r.left = r.Tuple()
	op := r.uint()
	base := slices.Index(tracedOps, op)
	traced := base > 0
	if !traced {
		base = int(op)
	}
	message, err = r.signal(base, traced, s)
	if traced && s.Kind != KindExit && s.Kind != KindExit2 {
		s.Token = r.token()
	}
	short := r.left < 0
	for r.left > 0 && r.Err() == nil {
		r.term() // skip extra elements: an exit signal's trace token, or additions in future OTP releases
	}
	switch {
	case r.Err() != nil:
		err = r.Err()
	case err == nil && short:
		err = errors.New("too few elements")
	}
	if err != nil {
		return false, fmt.Errorf("operation %d: %w", op, err)
	}
	return message, nil
}

// signal reads the elements after the operation code into s, except for a trace token at the end. It returns true if a
// message follows the tuple. All operations are accepted, regardless of the negotiated features.
func (r *tupleReader) signal(op int, traced bool, s *Signal) (message bool, err error) {
	switch op {
	case opSend:
		r.term() // unused field that once held the cookie
		s.Kind = KindSend
		s.To = r.pid()
		return true, nil
	case opSendSender:
		r.between(s, KindSend)
		return true, nil
	case opRegSend:
		s.Kind = KindSend
		s.From = r.pid()
		s.Target = ToName
		r.term() // unused field that once held the cookie
		s.ToName = r.atom()
		return true, nil
	case opAliasSend:
		s.Kind = KindSend
		s.From = r.pid()
		s.Target = ToAlias
		s.ToAlias = r.ref()
		return true, nil
	case opAltactSigSend:
		r.altact(s)
		return true, nil
	case opPayloadExit:
		r.between(s, KindExit)
		return true, nil
	case opPayloadExit2:
		r.between(s, KindExit2)
		return true, nil
	case opExit:
		r.exit(s, KindExit, traced)
	case opExit2:
		r.exit(s, KindExit2, traced)
	case opPayloadMonitorExit:
		r.down(s)
		return true, nil
	case opMonitorPExit:
		r.down(s)
		s.Message = r.term()
	case opMonitorP:
		r.monitor(s, KindMonitor)
	case opDemonitorP:
		r.monitor(s, KindDemonitor)
	case opLink:
		r.between(s, KindLink)
	case opUnlink:
		r.between(s, KindUnlink)
	case opUnlinkID:
		s.ID = r.uint()
		r.between(s, KindUnlinkID)
	case opUnlinkIDAck:
		s.ID = r.uint()
		r.between(s, KindUnlinkAck)
	case opGroupLeader:
		s.Kind = KindGroupLeader
		s.GroupLeader = r.pid()
		s.To = r.pid()
	case opSpawnRequest:
		return true, r.spawnRequest(s)
	case opSpawnReply:
		s.Kind = KindSpawnReply
		s.Ref = r.ref()
		s.To = r.pid()
		s.SpawnFlags = uint32(r.uint())
		s.Result = r.term()
	default:
		return false, errors.New("unknown operation")
	}
	return false, nil
}

// between sets the kind of s and reads its sender and receiver.
func (r *tupleReader) between(s *Signal, kind Kind) {
	s.Kind = kind
	s.From = r.pid()
	s.To = r.pid()
}

// exit reads an exit signal whose reason is inside the tuple.
func (r *tupleReader) exit(s *Signal, kind Kind, traced bool) {
	r.between(s, kind)
	if traced {
		r.term() // the trace token comes before the reason
	}
	s.Message = r.term()
}

// down reads a down signal, except for its reason.
func (r *tupleReader) down(s *Signal) {
	s.Kind = KindDown
	if r.IsAtom() {
		s.FromName = r.atom()
	} else {
		s.From = r.pid()
	}
	s.To = r.pid()
	s.Ref = r.ref()
}

func (r *tupleReader) monitor(s *Signal, kind Kind) {
	s.Kind = kind
	s.From = r.pid()
	if r.IsAtom() {
		s.Target = ToName
		s.ToName = r.atom()
	} else {
		s.To = r.pid()
	}
	s.Ref = r.ref()
}

func (r *tupleReader) spawnRequest(s *Signal) error {
	s.Kind = KindSpawnRequest
	s.Ref = r.ref()
	s.From = r.pid()
	s.GroupLeader = r.pid()
	r.left--
	if n := r.Tuple(); n != 3 {
		return fmt.Errorf("{Module, Function, Arity} has %d elements", n)
	}
	s.Module = r.Atom()
	s.Function = r.Atom()
	s.Arity = int(r.Uint() & math.MaxInt32)
	s.Options = r.term()
	return nil
}

// altact reads an ALTACT_SIG_SEND (OTP 28). The tuple ends with a trace token if the altToken flag is set.
func (r *tupleReader) altact(s *Signal) {
	flags := r.uint()
	s.Kind = KindSend
	s.From = r.pid()
	s.Priority = flags&altPriority != 0
	if flags&altExit != 0 {
		s.Kind = KindExit2
	}
	switch {
	case flags&altAlias != 0:
		s.Target = ToAlias
		s.ToAlias = r.ref()
	case flags&altName != 0:
		s.Target = ToName
		s.ToName = r.atom()
	default:
		s.To = r.pid()
	}
	if flags&altToken != 0 && s.Kind == KindSend {
		s.Token = r.token()
	}
}
