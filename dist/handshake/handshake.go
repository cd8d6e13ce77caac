package handshake

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"gonode/dist"
)

// defaultStepTimeout is the default timeout of each handshake step. It matches OTP's net_setuptime.
const defaultStepTimeout = 7 * time.Second

// session reads and writes the packets of one handshake. After its first error it does no more I/O, so the steps of a
// handshake need no error handling. It never reads beyond the end of the handshake, since frames may follow immediately.
type session struct {
	ctx     context.Context
	conn    net.Conn
	peer    string // for errors: the peer's name, or its address while the name is unknown
	step    string // for errors: the current step
	timeout time.Duration
	prefix  int         // size of a packet's length prefix: 2, or 4 with TLS
	stop    func() bool // stops watching ctx
	checked bool        // the peer is verifying our digest, so a disconnect now means that the cookies differ
	err     *Error      // the first error
}

func newSession(ctx context.Context, conn net.Conn, peer string, timeout time.Duration) *session {
	s := &session{ctx: ctx, conn: conn, peer: peer, timeout: cmp.Or(timeout, defaultStepTimeout), prefix: 2}
	if _, secure := conn.(*tls.Conn); secure {
		s.prefix = 4
	}
	// When ctx is done, a deadline in the past interrupts the current read or write.
	s.stop = context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	return s
}

// end clears the connection's deadline and returns the result. If ctx is already done, the handshake fails, because the
// AfterFunc in newSession could still set an expired deadline after we have cleared it.
func (s *session) end(self, peer dist.Hello) (dist.Result, error) {
	if s.stop() {
		_ = s.conn.SetDeadline(time.Time{})
	} else {
		s.fail(nil, contextError(s.ctx), "")
	}
	if s.err != nil {
		return dist.Result{}, s.err
	}
	return dist.Result{Self: self, Peer: peer, Flags: self.Flags.Expand() & peer.Flags.Expand()}, nil
}

// try runs f, which reads or writes, unless the session has already failed. hangup is the hint to use if the peer
// closed the connection.
func (s *session) try(step, hangup string, f func() error) {
	if s.err != nil {
		return
	}
	s.step = step
	err := s.conn.SetDeadline(time.Now().Add(s.timeout))
	if errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) {
		err = nil // let f fail instead, because its error shows which side closed the connection
	}
	// Check ctx only now: if it was canceled earlier, SetDeadline has overwritten the deadline that would interrupt f.
	err = cmp.Or(err, s.ctx.Err())
	if err == nil {
		err = f()
	}
	if err != nil {
		s.failIO(err, hangup)
	}
}

// send writes a packet with its length prefix.
func (s *session) send(step string, packet []byte, hangup string) {
	s.try(step, hangup, func() error {
		b := binary.BigEndian.AppendUint32(nil, uint32(len(packet)))
		_, err := s.conn.Write(append(b[4-s.prefix:], packet...))
		return err
	})
}

// receive reads a packet. After an error, it returns nil.
func (s *session) receive(step string, hangup string) (packet []byte) {
	s.try(step, hangup, func() error {
		var prefix [4]byte
		if _, err := io.ReadFull(s.conn, prefix[4-s.prefix:]); err != nil {
			return err
		}
		size := binary.BigEndian.Uint32(prefix[:])
		if s.prefix == 2 && startsTLSRecord(size) {
			return &Error{
				Kind:        ErrTLS,
				PeerUsesTLS: true,
				Hint:        "the peer uses TLS, but this node doesn't: use TLS on both nodes, or on neither",
			}
		}
		if size == 0 || size > maxPacket {
			return &Error{
				Kind: ErrMalformed,
				Err:  fmt.Errorf("invalid packet length %d", size),
				Hint: "the peer is not an Erlang node, or it uses TLS",
			}
		}
		packet = make([]byte, size)
		_, err := io.ReadFull(s.conn, packet)
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return err
	})
	if s.err != nil {
		return nil
	}
	return packet
}

// startsTLSRecord reports whether the two bytes that were read as a length are the start of a TLS record: its type, and the
// major version.
func startsTLSRecord(twoBytes uint32) bool {
	const alert, handshake, version = 21, 22, 3
	return twoBytes == handshake<<8|version || twoBytes == alert<<8|version
}

// tlsHint explains a peer that doesn't respond to a TLS handshake. A node without TLS waits for the rest of a packet, and one with
// TLS may wait for its own boot, as OTP 23 does during sync_nodes_optional.
const tlsHint = "the peer may still be booting; if not, it probably doesn't use TLS: use TLS on both nodes, or on neither"

// TLS performs the TLS handshake on conn, which precedes the distribution handshake. The peer argument is the
// peer's name or address, for use in errors. If timeout is zero, 7 seconds is used.
//
// Errors have the type *[Error]. If a callback in the connection's tls.Config returns an *Error, its Kind,
// Err and Hint are preserved.
func TLS(ctx context.Context, conn *tls.Conn, peer string, timeout time.Duration) error {
	s := newSession(ctx, conn, peer, timeout)
	s.try(StepTLS, tlsHint, conn.Handshake)
	if s.err != nil && s.err.Kind == ErrTimeout {
		s.err.Hint = tlsHint
	}
	_, err := s.end(dist.Hello{}, dist.Hello{})
	return err
}
