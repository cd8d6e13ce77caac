package dist

import (
	"errors"
	"fmt"

	"gonode/etf"
	"gonode/internal/util/wire"
)

// The first bytes of a frame ("Distribution Header" in the ERTS user's guide).
const (
	versionByte     = 131
	passThrough     = 112
	headerNormal    = 68
	headerFragFirst = 69
	headerFragNext  = 70
)

// hasHeader reports whether frames have a distribution header on a connection with these flags.
func hasHeader(f Flags) bool { return f&(FlagDistHdrAtomCache|FlagFragments) != 0 }

// These errors close the connection, since the atom cache may be out of sync after a bad frame.
var (
	errFrame = errors.New("malformed frame")
	errLimit = errors.New("limit exceeded")
)

// inbox decodes frames to signals. Only the receive loop uses it.
type inbox struct {
	flags Flags
	peer  etf.Atom // the node that link and monitor signals must come from
	atoms atomsIn
	terms etf.Decoder
	raw   func(*Signal) bool // see Config.Raw; may be nil
	frags fragments

	tooLarge TooLarge // size and limit of the current message if it is oversized; otherwise zero
}

func newInbox(r Result, cfg Config) *inbox {
	return &inbox{
		flags: r.Flags,
		peer:  r.Peer.Name,
		raw:   cfg.Raw,
		terms: etf.Decoder{Local: cfg.Local, MaxMemory: cfg.MaxDecoded},
		frags: fragments{cfg: cfg, seqs: make(map[uint64]*sequence)},
	}
}

// frame decodes a non-empty frame. If the frame completes a signal, it fills in s and returns true. After an error,
// the inbox must not be used again.
func (in *inbox) frame(b []byte, s *Signal) (whole bool, err error) {
	message, atoms, err := in.header(b)
	if err == nil && message != nil {
		err = in.signal(message, atoms, s)
	}
	if err != nil {
		return false, fmt.Errorf("%w: %w", errFrame, err)
	}
	return message != nil, nil
}

// header reads the header of a frame. If the frame completes a message, it returns the encoded control tuple and
// payload, and the atoms that they refer to.
func (in *inbox) header(b []byte) (message []byte, atoms []any, err error) {
	in.terms.AliasFrom = 0
	in.tooLarge = TooLarge{}
	if !hasHeader(in.flags) {
		if b[0] != passThrough {
			return nil, nil, fmt.Errorf("the first byte is %d instead of %d, which starts a frame without a distribution header", b[0], passThrough)
		}
		return b[1:], nil, nil
	}
	r := wire.NewReader(b)
	version := r.Uint8()
	kind := r.Uint8()
	if version != versionByte || !in.accepts(kind) {
		return nil, nil, fmt.Errorf("it starts with %d, %d, which is not a distribution header", version, kind)
	}
	var seq uint64
	id := uint64(1) // the number of frames that are left, including this one
	if kind != headerNormal {
		seq = r.Uint64()
		id = r.Uint64()
	}
	if kind != headerFragNext {
		atoms = in.atoms.readRefs(&r)
	}
	data := r.Rest()
	switch {
	case r.Err() != nil:
		return nil, nil, r.Err()
	case kind == headerFragNext:
		return in.nextFragment(seq, id, data)
	case id != 1:
		return nil, nil, in.frags.begin(seq, id, atoms, data)
	}
	return data, atoms, nil
}

// accepts reports whether the peer may send this kind of distribution header.
func (in *inbox) accepts(kind byte) bool {
	switch kind {
	case headerNormal:
		return true
	case headerFragFirst, headerFragNext:
		return in.flags.Has(FlagFragments)
	}
	return false
}

// nextFragment adds a fragment to its sequence. If that completes a message, it returns the same results as header.
func (in *inbox) nextFragment(seq, id uint64, data []byte) (message []byte, atoms []any, err error) {
	m, err := in.frags.add(seq, id, data)
	if err != nil || m == nil {
		return nil, nil, err
	}
	in.terms.AliasFrom = cap(m.data) / 4 // let large binaries point into m.data instead of being copied
	in.tooLarge = TooLarge{Size: m.tooLarge, Limit: m.limit}
	return m.data, m.atoms, nil
}

// signal decodes a control tuple and its message, if any, into s. Like OTP, it ignores bytes after the last term.
func (in *inbox) signal(b []byte, atoms []any, s *Signal) error {
	*s = Signal{}
	in.terms.Atoms = atoms
	var r tupleReader
	r.Begin(&in.terms, b)
	versioned := !hasHeader(in.flags) // without a distribution header, each term starts with a version byte
	if versioned {
		r.Version()
	}
	message, err := r.control(s)
	switch {
	case err != nil:
		return err
	case s.ownSender() && s.From.Node != in.peer:
		return fmt.Errorf("%s from a process of another node, %q", s.Kind, string(s.From.Node))
	case !message:
		return nil
	}
	if versioned {
		r.Version()
	}
	rest := b[r.Offset():]
	switch {
	case in.tooLarge.Size > 0:
		s.Message = beginning(&r, in.tooLarge)
		return nil
	case in.raw != nil && in.raw(s):
		s.Message = in.terms.Raw(rest)
		return r.Err()
	}
	s.Message = r.Term()
	if r.Err() == nil {
		return nil
	}
	if raw := in.terms.Raw(rest); exceedsLimit(raw) { // deliver it undecoded and keep the connection open
		s.Message = raw
		return nil
	}
	return r.Err()
}

// exceedsLimit reports whether a term is valid, but can't be decoded because it exceeds a limit.
func exceedsLimit(raw etf.Raw) bool {
	var term any
	_, exceeds := errors.AsType[*etf.ValueError](raw.Unmarshal(&term))
	return exceeds
}

// TooLarge stands in for a received message, or the request of a gen_server call, that is larger than
// Config.MaxFrame. It is also used, with a Limit of 0, when Config.Budget had no memory left for the message.
// Converting a TooLarge to another type returns an error.
type TooLarge struct{ Size, Limit int }

// MarshalETF implements etf.Marshaler.
func (m TooLarge) MarshalETF() (any, error) {
	if m.Limit == 0 {
		return nil, fmt.Errorf("not enough memory for a message of %d bytes: too many large messages are arriving at once", m.Size)
	}
	return nil, fmt.Errorf("a message of %d bytes is too large: the limit (max_frame) is %d", m.Size, m.Limit)
}

// beginning reads the start of an oversized message and returns a placeholder for it. In {'$gen_call', From, Request}, only
// Request is replaced, so that the caller can still be sent an error.
func beginning(r *tupleReader, tooLarge TooLarge) any {
	size := r.Tuple()
	if size != 3 || !r.IsAtom() {
		return tooLarge
	}
	tag := r.Atom()
	if tag != "$gen_call" {
		return tooLarge
	}
	from := r.Term()
	if r.Err() != nil {
		return tooLarge
	}
	return etf.Tuple{tag, from, tooLarge}
}
