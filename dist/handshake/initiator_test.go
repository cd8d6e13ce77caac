package handshake

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"gonode/dist"
	"gonode/internal/testkit/certtest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

func TestInitiator(t *testing.T) {
	yes := func() bool { return true }
	no := func() bool { return false }
	asking := func(i *Initiator) { i.Self = dist.Hello{Name: "h", Flags: dist.Hidden | dist.FlagNameMe} }
	rest := packets(goodChallenge(), goodAck())
	other := goodChallenge()
	other[len(other)-3] = 'c' // c@h
	poor := helloB()
	poor.Flags &^= dist.FlagMandatory25Digest | dist.FlagUTF8Atoms | dist.FlagBigCreation

	for name, test := range map[string]struct {
		peer   []byte // the packets from the peer
		change func(*Initiator)
		said   string // the status this node sends
		kind   error  // nil for success
		text   []string
	}{
		"ok":                        {peer: append(packets(status("ok")), rest...)},
		"ok_simultaneous":           {peer: append(packets(status("ok_simultaneous")), rest...)},
		"nok":                       {peer: packets(status("nok")), kind: ErrNok, text: []string{"b@h", "at the same time"}},
		"not_allowed":               {peer: packets(status("not_allowed")), kind: ErrNotAllowed, text: []string{"b@h", "net_kernel:allow/1"}},
		"alive, no opinion":         {peer: packets(status("alive")), said: "false", kind: ErrAlive, text: []string{"another node is called a@h"}},
		"alive, declined":           {peer: packets(status("alive")), change: func(i *Initiator) { i.Alive = no }, said: "false", kind: ErrAlive},
		"alive, confirmed":          {peer: append(packets(status("alive")), rest...), change: func(i *Initiator) { i.Alive = yes }, said: "true"},
		"alive, but it stays":       {peer: packets(status("alive")), change: func(i *Initiator) { i.Alive = yes }, said: "true", kind: ErrHangup, text: []string{"keeps the old connection"}},
		"unknown status":            {peer: packets(status("maybe\n")), kind: ErrMalformed, text: []string{`"maybe\n"`}},
		"half a status":             {peer: packets(status("named:")), kind: ErrMalformed},
		"no status":                 {peer: packets(goodChallenge()), kind: ErrMalformed, text: []string{"78"}},
		"name not asked for":        {peer: packets(appendNamed(nil, "X@h", 4)), kind: ErrMalformed, text: []string{"did not ask"}},
		"ok where a name was asked": {peer: packets(status("ok")), change: asking, kind: ErrMalformed, text: []string{"asked for a name", `"ok"`}},
		"alive where one was":       {peer: packets(status("alive")), change: asking, kind: ErrMalformed, text: []string{"asked for a name"}},
		"bad name given":            {peer: packets(appendNamed(nil, "X", 4)), change: asking, kind: ErrMalformed, text: []string{"invalid node name"}},
		"hangs up at once":          {kind: ErrHangup, text: []string{"b@h", "closed by the peer", "TLS"}},
		"another node":              {peer: packets(status("ok"), other), kind: ErrName, text: []string{"b@h", "c@h"}},
		"a name for a terminal":     {peer: packets(status("ok"), appendChallenge(nil, dist.Hello{Name: "\x1b[2J", Flags: dist.Visible}, 1)), kind: ErrName, text: []string{`\x1b[2J`}},
		"flags missing":             {peer: packets(status("ok"), appendChallenge(nil, poor, 1)), kind: ErrFlags, text: []string{"0x50000", "OTP 23"}},
		"too old":                   {peer: packets(status("ok"), []byte("n\x00\x05\x00\x00\x00\x00\x00\x00\x00\x00b@h")), kind: ErrOldVersion, text: []string{"OTP 23"}},
		"no challenge":              {peer: packets(status("ok"), goodAck()), kind: ErrMalformed},
		"challenge cut":             {peer: packets(status("ok"), goodChallenge()[:20]), kind: ErrMalformed, text: []string{"at byte"}},
		"challenge of the future":   {peer: packets(status("ok"), append(goodChallenge(), "more"...), goodAck())},
		"our cookie is wrong":       {peer: packets(status("ok"), goodChallenge()), kind: ErrCookie, text: []string{"b@h uses a different cookie"}},
		"its cookie is wrong":       {peer: packets(status("ok"), goodChallenge(), appendAck(nil, digestOf("?", challengeA))), kind: ErrCookie, text: []string{"b@h"}},
		"no ack":                    {peer: packets(status("ok"), goodChallenge(), goodReply()), kind: ErrMalformed},
		"ack too long":              {peer: packets(status("ok"), goodChallenge(), append(goodAck(), 0)), kind: ErrMalformed, text: []string{"left over"}},
		"empty packet":              {peer: []byte{0, 0}, kind: ErrMalformed, text: []string{"length 0"}},
		"too much":                  {peer: []byte{0x10, 0x01}, kind: ErrMalformed, text: []string{"length 4097"}},
		"HTTP":                      {peer: []byte("HTTP/1.1 400 Bad Request\r\n"), kind: ErrMalformed, text: []string{"not an Erlang node"}},
		"TLS alert":                 {peer: []byte{21, 3, 3, 0, 2, 2, 40}, kind: ErrTLS, text: []string{"use TLS on both nodes"}},
		"TLS hello":                 {peer: []byte{22, 3, 1, 2, 0}, kind: ErrTLS},
		"no cookie of our own":      {change: func(i *Initiator) { i.Cookie = "" }, kind: ErrCookie, text: []string{"no cookie"}},
	} {
		t.Run(name, func(t *testing.T) {
			i := newInitiator()
			if test.change != nil {
				test.change(i)
			}
			before := *i
			conn := newScriptedConn(test.peer)
			res, err := i.Handshake(ctx, conn)
			require.Equal(t, before.Self, i.Self)
			said := splitPackets(t, conn.out.Bytes())
			if len(said) > 0 {
				require.Equal(t, appendSendName(nil, i.Self), said[0])
				said = said[1:]
			}
			if test.said != "" {
				require.Equal(t, test.said, string(said[0][1:]))
				said = said[1:]
			}
			if test.kind == nil {
				require.NoError(t, err)
				require.Equal(t, [][]byte{goodReply()}, said)
				require.Equal(t, dist.Result{Self: helloA(), Peer: helloB(), Flags: dist.Visible}, res)
				return
			}
			requireFailure(t, err, test.kind, test.text...)
			require.Zero(t, res)
		})
	}
}

// An invalid local name is reported before anything is sent.
func TestInitiatorRejectsInvalidLocalName(t *testing.T) {
	for _, self := range []dist.Hello{
		{Name: "", Flags: dist.Visible},
		{Name: "a", Flags: dist.Visible},
		{Name: "a.b@h", Flags: dist.Visible},
		{Name: "a@h", Flags: dist.Hidden | dist.FlagNameMe},
		{Name: "", Flags: dist.Hidden | dist.FlagNameMe},
		{Name: gen.Atom(strings.Repeat("h", 256)), Flags: dist.Hidden | dist.FlagNameMe},
	} {
		i := newInitiator()
		i.Self = self
		conn := newScriptedConn(nil)
		_, err := i.Handshake(ctx, conn)
		requireFailure(t, err, nil)
		_, ok := errors.AsType[dist.NameError](err)
		require.True(t, ok, "%v", err)
		require.Zero(t, conn.out.Len())
	}
}

func TestInitiatorAcceptsAssignedName(t *testing.T) {
	i := newInitiator()
	i.Self = dist.Hello{Name: "h", Flags: dist.Hidden | dist.FlagNameMe}
	b := helloB()
	b.Flags = b.Flags&^dist.FlagPublished | dist.FlagNameMe
	named := append(appendNamed(nil, "1A@h", 42), "for later versions"...)
	conn := newScriptedConn(packets(named, appendChallenge(nil, b, challengeB), goodAck()))
	res, err := i.Handshake(ctx, conn)
	require.NoError(t, err)
	require.Equal(t, gen.Atom("1A@h"), res.Self.Name)
	require.Equal(t, uint32(42), res.Self.Creation)
	require.False(t, res.Flags.Has(dist.FlagPublished))
	require.Equal(t, gen.Atom("h"), i.Self.Name, "the Initiator must not be modified")
}

// The old connection is closed before this node replies "true" to the status "alive", because OTP 23 waits for it to close.
func TestInitiatorClosesOldConnectionBeforeConfirming(t *testing.T) {
	conn := newScriptedConn(packets(status("alive"), goodChallenge(), goodAck()))
	i := newInitiator()
	asked := 0
	i.Alive = func() bool {
		asked++
		require.Equal(t, packets(goodSendName()), conn.out.Bytes())
		return true
	}
	_, err := i.Handshake(ctx, conn)
	require.NoError(t, err)
	require.Equal(t, 1, asked)
}

func TestTLSUsesFourByteLengthPrefix(t *testing.T) {
	na, nb := net.Pipe()
	defer na.Close()
	defer nb.Close()
	ends := start(ctx, tls.Client(na, &tls.Config{InsecureSkipVerify: true}), newInitiator().Handshake)
	peer := tls.Server(nb, certtest.Server(t))
	want := append([]byte{0, 0, 0, byte(len(goodSendName()))}, goodSendName()...)
	got := make([]byte, len(want))
	_, err := io.ReadFull(peer, got)
	require.NoError(t, err)
	require.Equal(t, want, got)
	_, err = peer.Write([]byte{0, 0, 0x10, 1})
	require.NoError(t, err)
	requireFailure(t, (<-ends).err, ErrMalformed, "packet length")
}
