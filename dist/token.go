package dist

import (
	"gonode/etf"
)

// Token is the trace token of a message; see Erlang's seq_trace module. It must not be modified, because several
// signals may share it.
type Token struct {
	Flags  int64 // selects the events that the nodes' system tracers report
	Label  any   // a term
	Serial int64 // number of the message, as counted by its sender
	Last   int64 // Serial of the previous message that the sender received
}

const (
	// maxToken is the maximum size of a received token in bytes. The limit is small because the token is copied into every
	// message that the receiver goes on to send.
	maxToken = 64 << 10

	// maxCount limits the integers in a token. The BEAM assumes that they are small integers, so it would misread a bignum's
	// address as the number.
	maxCount = 1 << 58
)

// token reads a trace token. Invalid and very large ones are ignored.
func (r *tupleReader) token() *Token {
	at := r.Offset()
	t, _ := r.term().(etf.Tuple)
	if len(t) != 5 || r.Offset()-at > maxToken {
		return nil
	}
	flags, hasFlags := tokenCount(t[0])
	serial, hasSerial := tokenCount(t[2])
	last, hasLast := tokenCount(t[4])
	if !hasFlags || !hasSerial || !hasLast {
		return nil
	}
	return &Token{Flags: flags, Label: t[1], Serial: serial, Last: last}
}

// tokenCount returns an integer of a token, and whether it is valid.
func tokenCount(term any) (int64, bool) {
	n, ok := term.(int64)
	return n, ok && n >= 0 && n <= maxCount
}

// traced reports whether s should be sent with its trace token. A token must include the sender's pid, which the BEAM uses
// without validation. As in OTP, the token is also omitted if the peer (an old node or a C node) can't represent its label.
func (s *Signal) traced(f Flags) bool {
	if s.Token == nil || s.From.Node == "" {
		return false
	}
	return f.Has(FlagBigSeqtraceLabels) || isSmallLabel(s.Token.Label)
}

// isSmallLabel reports whether a label is an integer of 28 bits, which every peer can represent.
func isSmallLabel(label any) bool {
	n, ok := label.(int64)
	return ok && n >= -1<<27 && n < 1<<27
}

// token appends the trace token of s, if one is to be sent, and switches to the traced variant of the operation code. A
// label that can't be encoded for the peer, for example because the peer runs an older release, is replaced by 0.
func (e *encoder) token(s *Signal, f Flags) {
	if !s.traced(f) {
		return
	}
	if op := &e.buf[e.arity+2]; *op != opAltactSigSend {
		*op = byte(tracedOps[*op])
	}
	t := s.Token
	buf, err := e.terms.AppendTerm(e.buf, etf.Tuple{t.Flags, t.Label, t.Serial, s.From, t.Last})
	if err != nil {
		buf, err = e.terms.AppendTerm(buf, etf.Tuple{t.Flags, 0, t.Serial, s.From, t.Last})
	}
	e.element(buf, err)
}
