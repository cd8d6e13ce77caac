package dist

import (
	"bytes"
	"context"
	"net"
	"testing"

	"gonode/dist/internal/conntest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

var ctx = context.Background()

const (
	ourCreation   = 1001
	theirCreation = 2002
)

// helloPair returns the handshake results of both ends of a test connection, between a@h and b@h.
func helloPair(f Flags) (a, b Result) {
	ha := Hello{Name: "a@h", Flags: f, Creation: ourCreation}
	hb := Hello{Name: "b@h", Flags: f, Creation: theirCreation}
	return Result{Self: ha, Peer: hb, Flags: f}, Result{Self: hb, Peer: ha, Flags: f}
}

func pidA(n uint64) gen.PID { return gen.PID{Node: "a@h", ID: n, Creation: ourCreation} }
func pidB(n uint64) gen.PID { return gen.PID{Node: "b@h", ID: n, Creation: theirCreation} }

func refOf(node gen.Atom, creation int64, w ...uint64) gen.Ref {
	return gen.Ref{Node: node, Creation: creation, ID: [3]uint64{w[0], w[1], w[2] | 3<<32}}
}

func refA(n uint64) gen.Ref { return refOf("a@h", ourCreation, n, 2, 0) }
func refB(n uint64) gen.Ref { return refOf("b@h", theirCreation, n, 2, 0) }

// message returns a message from a process on a@h to one on b@h.
func message(from, to uint64, m any) *Signal {
	return &Signal{Kind: KindSend, From: pidA(from), To: pidB(to), Message: m}
}

// half simulates one direction of a connection, from a@h to b@h, without using sockets.
type half struct {
	t       testing.TB
	dialect dialect
	out     queue
	in      *inbox
	frames  *frameBuffer
}

func newHalf(t testing.TB, f Flags, cfg Config) *half {
	a, b := helloPair(f)
	cfg = cfg.withDefaults()
	return &half{
		t: t, dialect: newDialect(a, cfg), out: queue{headers: hasHeader(f), fragmentSize: cfg.fragmentSize},
		in: newInbox(b, cfg), frames: newFrameBuffer(cfg.readBuffer, cfg.MaxFrame),
	}
}

// add encodes and queues s.
func (h *half) add(s *Signal) error {
	e := encoders.Get().(*encoder)
	defer e.release()
	if err := e.encode(&h.dialect, s); err != nil {
		return err
	}
	return h.out.add(e)
}

// wire returns all queued data as it would be written.
func (h *half) wire() []byte {
	var all []byte
	for h.out.pending() > 0 {
		all = h.oneWrite(all)
	}
	return all
}

// oneWrite appends to dst the data that a single write would send.
func (h *half) oneWrite(dst []byte) []byte {
	dst = append(dst, bytes.Join(h.out.take(), nil)...)
	h.out.release()
	return dst
}

// receive decodes the signals in b.
func (h *half) receive(b []byte) ([]Signal, error) {
	var got []Signal
	for len(b) > 0 {
		n := copy(h.frames.space(), b)
		h.frames.got(n)
		b = b[n:]
		for {
			frame, ok, err := h.frames.next()
			if err != nil {
				return got, err
			}
			if !ok {
				break
			}
			if len(frame) == 0 {
				continue
			}
			var s Signal
			whole, err := h.in.frame(frame, &s)
			if err != nil {
				return got, err
			}
			if whole {
				got = append(got, s)
			}
		}
	}
	return got, nil
}

// pass encodes and decodes s, and returns the decoded signal.
func (h *half) pass(s *Signal) Signal {
	h.t.Helper()
	require.NoError(h.t, h.add(s))
	got, err := h.receive(h.wire())
	require.NoError(h.t, err)
	require.Len(h.t, got, 1)
	return got[0]
}

// flagSets returns all combinations of the flags that affect the encoding of signals.
func flagSets() []Flags {
	switches := []Flags{
		FlagDistHdrAtomCache, FlagFragments, FlagExitPayload, FlagSendSender, FlagUnlinkID, FlagAlias, FlagAltactSig,
		FlagV4NC,
	}
	base := Visible
	for _, f := range switches {
		base &^= f
	}
	var sets []Flags
	for n := range 1 << len(switches) {
		f := base
		for i, s := range switches {
			if n>>i&1 != 0 {
				f |= s
			}
		}
		sets = append(sets, f)
	}
	return sets
}

// served is a Conn whose Serve method is running. Incoming signals are sent on s.got, and Serve's result on s.ended.
type served struct {
	*Conn
	got   chan Signal
	ended chan error
}

func serve(nc net.Conn, r Result, cfg Config) *served {
	s := &served{NewConn(nc, r, cfg), make(chan Signal, 256), make(chan error, 1)}
	go func() { // exits when the connection closes
		s.ended <- s.Serve(func(sig *Signal) error { s.got <- *sig; return nil })
	}()
	return s
}

// connect returns both ends of a new connection, which is closed at the end of the test.
func connect(t testing.TB, f Flags, cfg Config) (a, b *served) {
	na, nb := conntest.TCP(t)
	ra, rb := helloPair(f)
	a, b = serve(na, ra, cfg), serve(nb, rb, cfg)
	t.Cleanup(func() {
		for _, s := range []*served{a, b} {
			s.Abort(nil)
			<-s.done
		}
	})
	return a, b
}
