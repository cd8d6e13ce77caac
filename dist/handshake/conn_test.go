package handshake

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/dist"
)

const testCookie = "monster"

// scriptedConn is a connection to a peer that sends fixed data and then closes the connection.
type scriptedConn struct {
	in       *bytes.Reader
	out      bytes.Buffer
	deadline atomic.Pointer[time.Time]
}

func newScriptedConn(in []byte) *scriptedConn { return &scriptedConn{in: bytes.NewReader(in)} }

func (c *scriptedConn) Read(b []byte) (int, error)         { return c.in.Read(b) }
func (c *scriptedConn) Write(b []byte) (int, error)        { return c.out.Write(b) }
func (c *scriptedConn) SetDeadline(t time.Time) error      { c.deadline.Store(&t); return nil }
func (c *scriptedConn) SetReadDeadline(t time.Time) error  { panic("SetDeadline is enough") }
func (c *scriptedConn) SetWriteDeadline(t time.Time) error { panic("SetDeadline is enough") }
func (c *scriptedConn) LocalAddr() net.Addr                { return nil }
func (c *scriptedConn) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 5555}
}
func (c *scriptedConn) Close() error { panic("a handshake closes nothing") }

// left returns the unread data.
func (c *scriptedConn) left() []byte {
	b, _ := io.ReadAll(c.in)
	return b
}

// packets joins packets, each with a length prefix.
func packets(all ...[]byte) []byte {
	var b []byte
	for _, p := range all {
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(p))), p...)
	}
	return b
}

// splitPackets is the inverse of packets.
func splitPackets(t testing.TB, b []byte) [][]byte {
	t.Helper()
	var all [][]byte
	for len(b) > 0 {
		require.GreaterOrEqual(t, len(b), 2)
		n := int(b[0])<<8 | int(b[1])
		require.GreaterOrEqual(t, len(b)-2, n)
		all = append(all, b[2:2+n])
		b = b[2+n:]
	}
	return all
}

// appendComplement appends a complement packet, which follows an old send_name: 'c', FlagsHigh:32, Creation:32.
func appendComplement(dst []byte, h dist.Hello) []byte {
	dst = append(dst, tagComplement)
	dst = binary.BigEndian.AppendUint32(dst, uint32(h.Flags>>32))
	return binary.BigEndian.AppendUint32(dst, h.Creation)
}

func status(text string) []byte { return appendStatus(nil, text) }

const (
	challengeA = 0x0A0A0A0A // from a@h, which dials
	challengeB = 0xB0B0B0B0 // from b@h, which is dialed
)

func helloA() dist.Hello { return dist.Hello{Name: "a@h", Flags: dist.Visible, Creation: 1001} }
func helloB() dist.Hello { return dist.Hello{Name: "b@h", Flags: dist.Visible, Creation: 2002} }

// newInitiator returns the Initiator of a@h, which dials b@h.
func newInitiator() *Initiator {
	return &Initiator{Self: helloA(), Peer: "b@h", Cookie: testCookie, challenge: challengeA}
}

// newAcceptor returns the Acceptor of b@h.
func newAcceptor() *Acceptor {
	return &Acceptor{Self: helloB(), Cookie: testCookie, challenge: challengeB}
}

// The packets of a successful handshake.
func goodSendName() []byte  { return appendSendName(nil, helloA()) }
func goodChallenge() []byte { return appendChallenge(nil, helloB(), challengeB) }
func goodReply() []byte     { return appendReply(nil, challengeA, digestOf(testCookie, challengeB)) }
func goodAck() []byte       { return appendAck(nil, digestOf(testCookie, challengeA)) }

// requireFailure checks that err is of the given kind, contains each string in text, and has the properties that all
// handshake errors share.
func requireFailure(t testing.TB, err error, kind error, text ...string) {
	t.Helper()
	require.Error(t, err)
	he, ok := err.(*Error)
	require.True(t, ok, "%T", err)
	require.NotEmpty(t, he.Step)
	require.NotEmpty(t, he.Peer)
	if kind != nil {
		require.ErrorIs(t, err, kind)
		require.Equal(t, kind, he.Kind)
	} else {
		require.NoError(t, he.Kind)
	}
	for _, s := range text {
		require.ErrorContains(t, err, s)
	}
	for _, n := range []uint32{challengeA, challengeB} {
		d := digestOf(testCookie, n)
		for _, secret := range []string{testCookie, hex.EncodeToString(d[:]), fmt.Sprint(n), fmt.Sprintf("%x", n)} {
			require.NotContains(t, err.Error(), secret)
		}
	}
	require.NotContains(t, err.Error(), "\n")
}
