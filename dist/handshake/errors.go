package handshake

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"gonode/dist"
	"gonode/etf"
	"gonode/internal/util/syserr"
)

// Kinds of handshake errors. Use errors.Is to test for them.
var (
	// ErrCookie means that one of the nodes did not prove that it knows the cookie.
	ErrCookie = errors.New("cookie mismatch")

	// ErrFlags means that the peer lacks flags that are mandatory since OTP 23. The error lists them.
	ErrFlags = errors.New("the peer lacks mandatory features")

	// ErrNotAllowed means that the peer rejected this node, for example because required flags are missing, or that an
	// incoming connection came from a node with the same name as this one, or from one that Acceptor.Admit doesn't allow.
	ErrNotAllowed = errors.New("connection not allowed")

	// ErrNok means that both nodes dialed each other at the same time and the acceptor's own attempt takes
	// precedence. The initiator should wait for that connection.
	ErrNok = errors.New("the connection attempt of the other node takes precedence")

	// ErrAlive means that the nodes are already connected and the initiator chose not to replace the
	// connection.
	ErrAlive = errors.New("already connected")

	// ErrName means that the node at the dialed address has a different name than expected.
	ErrName = errors.New("wrong node name")

	// ErrTimeout means that a read or write exceeded the step timeout.
	ErrTimeout = errors.New("timeout")

	// ErrHangup means that the peer closed the connection. It wraps dist.ErrClosed. An error that matches
	// dist.ErrClosed but not ErrHangup means that this node closed the connection.
	ErrHangup = fmt.Errorf("%w by the peer", dist.ErrClosed)

	// ErrMalformed means that the peer sent an invalid or unexpected packet, or an invalid node name.
	ErrMalformed = errors.New("protocol error")

	// ErrOldVersion means that the peer doesn't support the handshake of OTP 23 and later.
	ErrOldVersion = errors.New("the peer is older than OTP 23")

	// ErrTLS means that only one of the nodes uses TLS.
	ErrTLS = errors.New("only one node uses TLS")

	// ErrCertificate means that one node rejected the other's certificate, or required a certificate and
	// received none.
	ErrCertificate = errors.New("certificate refused")

	// ErrBusy means that Acceptor.Admit returned AdmitBusy.
	ErrBusy = errors.New("another handshake is already replacing the peer's connection")
)

// The values of Error.Step at which a failure reveals something about the peer. There are other steps too.
const (
	StepTLS              = "TLS"               // the TLS handshake, which precedes all other steps
	StepReceiveStatus    = "receive status"    // the initiator waits for the peer's first response
	StepReceiveChallenge = "receive challenge" // the initiator waits for the peer's name and challenge
)

// Error describes why a handshake failed. It does not contain the cookie, a challenge or a digest.
type Error struct {
	Peer  string // the peer's name, or its address if the name is unknown
	Step  string // the failed step, such as StepReceiveStatus
	Kind  error  // an Err variable or dist.ErrClosed; nil for a done context, other network errors or an invalid name
	Err   error  // the underlying error, or nil if Kind is sufficient
	Hint  string // the likely cause and the remedy, or empty
	Other string // for ErrName: the peer's real name
	Same  bool   // for ErrName: only the host part differs, and the peer can be dialed as Other

	OtherCreation uint32 // for ErrName: the peer's creation
	PeerUsesTLS   bool   // for ErrTLS: the node that uses TLS is the peer
}

// Error implements error.
func (e *Error) Error() string {
	s := "handshake with " + e.Peer + ": " + e.Step
	for _, err := range e.Unwrap() {
		s += ": " + err.Error()
	}
	if e.Hint != "" {
		s += " (" + e.Hint + ")"
	}
	return s
}

// Advice returns the cause of the error, without the peer and the step, and a remedy, which may be empty.
func (e *Error) Advice() (cause, remedy string) {
	var causes []string
	for _, err := range e.Unwrap() {
		causes = append(causes, err.Error())
	}
	return strings.Join(causes, ": "), e.Hint
}

// Unwrap returns Kind and Err, omitting nil values.
func (e *Error) Unwrap() []error {
	return slices.DeleteFunc([]error{e.Kind, e.Err}, func(err error) bool { return err == nil })
}

// fail ends the handshake with an error, unless it has already failed.
func (s *session) fail(kind, err error, hint string) {
	if s.err == nil {
		s.err = &Error{Peer: s.peer, Step: s.step, Kind: kind, Err: err, Hint: hint}
	}
}

// failIO ends the handshake after a read or write error. hangup is the hint to use if the peer closed the connection.
func (s *session) failIO(err error, hangup string) {
	if e, ok := errors.AsType[*Error](err); ok {
		s.err = &Error{Peer: s.peer, Step: s.step, Kind: e.Kind, Err: e.Err, Hint: e.Hint, PeerUsesTLS: e.PeerUsesTLS}
		return
	}
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	peerHungUp := errors.Is(err, io.EOF) || syserr.Is(err, syscall.ECONNRESET)
	switch {
	case s.ctx.Err() != nil:
		s.fail(nil, contextError(s.ctx), "")
	case plain:
		s.fail(ErrTLS, err, plainHint)
	case errors.Is(err, os.ErrDeadlineExceeded):
		s.fail(ErrTimeout, nil, fmt.Sprintf("no response for %v: the node is stopped or overloaded, "+
			"the network is dropping packets, or another program is using the port", s.timeout))
	case errors.Is(err, net.ErrClosed):
		s.fail(dist.ErrClosed, nil, "")
	case s.checked && peerHungUp:
		s.fail(ErrCookie, nil, "the peer closed the connection: "+s.peer+otherCookie)
	case syserr.IsClosedByPeer(err), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.ErrClosedPipe):
		s.fail(ErrHangup, nil, hangup)
	default:
		s.fail(nil, err, "")
	}
}

const plainHint = "this node uses TLS, but the peer doesn't: use TLS on both nodes, or on neither"

// contextError returns ctx.Err(), together with the context's cause if that differs.
func contextError(ctx context.Context) error {
	err := ctx.Err()
	if cause := context.Cause(ctx); cause != err {
		return fmt.Errorf("%w: %w", err, cause)
	}
	return err
}

// checkFlags returns an error if h lacks mandatory flags. FlagMandatory25Digest counts as having all of them.
func checkFlags(h dist.Hello) error {
	if missing := dist.Mandatory &^ h.Flags.Expand(); missing != 0 {
		return fmt.Errorf("missing 0x%x", uint64(missing))
	}
	return nil
}

const flagsHint = "OTP 23 and later support all of them"

// otherCookie is appended to the peer's name to form the hint for a cookie mismatch.
const otherCookie = " uses a different cookie: set the same cookie on both nodes"

// noCookie is the hint for an empty cookie. The handshake fails in that case, because otherwise any other node without a
// cookie could connect.
const noCookie = "this node has no cookie: set one"

// printable escapes and shortens an untrusted name for logs.
func printable(name etf.Atom) string {
	quoted := strconv.QuoteToASCII(string(name[:min(len(name), dist.MaxName)]))
	return quoted[1 : len(quoted)-1]
}
