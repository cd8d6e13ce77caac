package handshake

import (
	"strings"
	"testing"

	"gonode/dist"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

// oldSendName returns the send_name packet of OTP 22 and earlier, which later releases may send too.
func oldSendName(flags dist.Flags, name string) []byte {
	return append([]byte{'n', 0, 5, byte(flags >> 24), byte(flags >> 16), byte(flags >> 8), byte(flags)}, name...)
}

func TestAcceptor(t *testing.T) {
	admit := func(answer Admission) func(*Acceptor) {
		return func(a *Acceptor) { a.Admit = func(dist.Hello) Admission { return answer } }
	}
	send := func(name gen.Atom, flags dist.Flags) []byte {
		return appendSendName(nil, dist.Hello{Name: name, Flags: flags, Creation: 1001})
	}
	poor := dist.Visible &^ (dist.FlagMandatory25Digest | dist.FlagNewFunTags)
	in := packets(goodSendName(), goodReply())
	confirm := func(text string) []byte { return packets(goodSendName(), status(text), goodReply()) }
	complement := appendComplement(nil, helloA())
	version6 := oldSendName(dist.Visible, "a@h")
	version6[2] = 6

	for name, test := range map[string]struct {
		peer   []byte // the packets from the peer
		change func(*Acceptor)
		said   string // the statuses this node sends
		kind   error  // nil for success
		text   []string
	}{
		"ok":                    {peer: in, said: "ok"},
		"admitted":              {peer: in, change: admit(AdmitOK), said: "ok"},
		"simultaneous":          {peer: in, change: admit(AdmitSimultaneous), said: "ok_simultaneous"},
		"nok":                   {peer: in, change: admit(AdmitNok), said: "nok", kind: ErrNok, text: []string{"a@h", "dialing it"}},
		"no TLS":                {peer: in, change: admit(AdmitNoTLS), said: "not_allowed", kind: ErrTLS, text: []string{"a@h"}},
		"alive, confirmed":      {peer: confirm("true"), change: admit(AdmitAlive), said: "alive"},
		"alive, declined":       {peer: confirm("false"), change: admit(AdmitAlive), said: "alive", kind: ErrAlive},
		"alive, nonsense":       {peer: confirm("perhaps"), change: admit(AdmitAlive), said: "alive", kind: ErrMalformed, text: []string{`"perhaps"`}},
		"alive, no status":      {peer: packets(goodSendName(), goodReply()), change: admit(AdmitAlive), said: "alive", kind: ErrMalformed},
		"alive, hangs up":       {peer: packets(goodSendName()), change: admit(AdmitAlive), said: "alive", kind: ErrHangup},
		"not allowed":           {peer: in, change: admit(AdmitNotAllowed), said: "not_allowed", kind: ErrNotAllowed, text: []string{"a@h"}},
		"busy":                  {peer: in, change: admit(AdmitBusy), kind: ErrBusy},
		"our own name":          {peer: packets(send("b@h", dist.Visible)), said: "nok", kind: ErrNotAllowed, text: []string{"name as this node"}},
		"flags missing":         {peer: packets(send("a@h", poor)), said: "not_allowed", kind: ErrFlags, text: []string{"a@h", "0x80"}},
		"no flags":              {peer: packets(send("a@h", 0)), said: "not_allowed", kind: ErrFlags, text: []string{"0x50184"}},
		"digest flag only":      {peer: packets(send("a@h", dist.FlagMandatory25Digest), goodReply()), said: "ok"},
		"name with a dot":       {peer: packets(send("a.b@h", dist.Visible)), said: "nok", kind: ErrMalformed, text: []string{"a.b@h"}},
		"name without host":     {peer: packets(send("a@", dist.Visible)), kind: ErrMalformed},
		"name without @":        {peer: packets(send("a", dist.Visible)), kind: ErrMalformed, text: []string{"192.0.2.1:5555"}},
		"name without alive":    {peer: packets(send("@h", dist.Visible)), kind: ErrMalformed},
		"no name":               {peer: packets(send("", dist.Visible)), kind: ErrMalformed},
		"two @":                 {peer: packets(send("a@b@h", dist.Visible)), kind: ErrMalformed},
		"long name":             {peer: packets(send(gen.Atom(strings.Repeat("a", 254)+"@h"), dist.Visible)), kind: ErrMalformed},
		"name for a terminal":   {peer: packets(send("\x1b[2J@h", dist.Visible)), said: "nok", kind: ErrMalformed, text: []string{`\x1b[2J@h`}},
		"full name and NAME_ME": {peer: packets(send("a@h", dist.Visible|dist.FlagNameMe)), kind: ErrMalformed, text: []string{"only the host"}},
		"bad host and NAME_ME":  {peer: packets(send("h\x1b[2J", dist.Visible|dist.FlagNameMe)), said: "nok", kind: ErrMalformed, text: []string{"control characters"}},
		"no host and NAME_ME":   {peer: packets(send("", dist.Visible|dist.FlagNameMe)), kind: ErrMalformed},
		"old":                   {peer: packets(oldSendName(dist.Visible, "a@h"), complement, goodReply()), said: "ok"},
		"too old":               {peer: packets(oldSendName(dist.Visible&^dist.FlagHandshake23, "a@h")), said: "not_allowed", kind: ErrOldVersion},
		"old, flags missing":    {peer: packets(oldSendName(poor, "a@h")), said: "not_allowed", kind: ErrFlags, text: []string{"0x80"}},
		"old, version 6":        {peer: packets(version6, complement, goodReply()), said: "ok"},
		"old, no complement":    {peer: packets(oldSendName(dist.Visible, "a@h"), goodReply()), said: "ok", kind: ErrMalformed},
		"old, hangs up":         {peer: packets(oldSendName(dist.Visible, "a@h")), said: "ok", kind: ErrHangup},
		"send_name to come":     {peer: packets(append(goodSendName(), "more"...), goodReply()), said: "ok"},
		"no send_name":          {peer: packets(goodReply()), kind: ErrMalformed},
		"send_name cut":         {peer: packets(goodSendName()[:15]), kind: ErrMalformed},
		"wrong cookie":          {peer: packets(goodSendName(), appendReply(nil, 1, digestOf("?", challengeB))), said: "ok", kind: ErrCookie, text: []string{"a@h uses a different cookie"}},
		"no cookie for it":      {peer: packets(goodSendName(), appendReply(nil, 1, digestOf("", challengeB))), change: func(a *Acceptor) { a.Cookie = "" }, said: "ok", kind: ErrCookie, text: []string{"no cookie"}},
		"does not want us":      {peer: packets(goodSendName()), said: "ok", kind: ErrHangup, text: []string{"see its log"}},
		"reply too long":        {peer: packets(goodSendName(), append(goodReply(), 0)), said: "ok", kind: ErrMalformed},
		"no reply":              {peer: packets(goodSendName(), goodAck()), said: "ok", kind: ErrMalformed},
		"port scan":             {kind: ErrHangup, text: []string{"192.0.2.1:5555", "port scan"}},
		"TLS hello":             {peer: []byte{22, 3, 1, 2, 0, 1}, kind: ErrTLS},
		"HTTP":                  {peer: []byte("GET / HTTP/1.1\r\n\r\n"), kind: ErrMalformed},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAcceptor()
			if test.change != nil {
				test.change(a)
			}
			conn := newScriptedConn(test.peer)
			res, err := a.Handshake(ctx, conn)
			var statuses []string
			acked := false
			for _, p := range splitPackets(t, conn.out.Bytes()) {
				if p[0] == tagStatus {
					statuses = append(statuses, string(p[1:]))
				}
				acked = acked || p[0] == tagAck
			}
			require.Equal(t, test.said, strings.Join(statuses, " "))
			require.Equal(t, test.kind == nil, acked)
			if test.kind == nil {
				require.NoError(t, err)
				require.Equal(t, helloB(), res.Self)
				require.Equal(t, gen.Atom("a@h"), res.Peer.Name)
				require.Equal(t, uint32(1001), res.Peer.Creation)
				require.Equal(t, res.Peer.Flags.Expand()&dist.Visible, res.Flags)
				return
			}
			requireFailure(t, err, test.kind, test.text...)
			require.Zero(t, res)
		})
	}
}

// With an old-format send_name, Admit sees only the low 32 flag bits. The remaining flags and the creation arrive later, in
// the complement packet, and must appear in the result.
func TestAcceptorSupportsOldFormatOfNameMessage(t *testing.T) {
	a := newAcceptor()
	a.Admit = func(peer dist.Hello) Admission {
		require.Equal(t, dist.Hello{Name: "a@h", Flags: dist.Visible & (1<<32 - 1), Old: true}, peer)
		return AdmitOK
	}
	self := helloA()
	self.Flags |= dist.FlagNameMe // has no effect in a complement
	in := packets(oldSendName(dist.Visible, "a@h"), appendComplement(nil, self), goodReply())
	res, err := a.Handshake(ctx, newScriptedConn(in))
	require.NoError(t, err)
	require.Equal(t, dist.Hello{Name: "a@h", Flags: dist.Visible, Creation: 1001, Old: true}, res.Peer)
	require.Equal(t, dist.Visible, res.Flags)
}

// A peer that is already connected is asked whether to replace the connection. It must still prove that it knows the cookie.
func TestReplacingConnectionRequiresCookie(t *testing.T) {
	for name, test := range map[string]struct {
		cookie string
		kind   error
	}{
		"good":         {cookie: testCookie},
		"wrong cookie": {cookie: "?", kind: ErrCookie},
	} {
		t.Run(name, func(t *testing.T) {
			reply := appendReply(nil, challengeA, digestOf(test.cookie, challengeB))
			conn := newScriptedConn(packets(goodSendName(), status("true"), reply))
			a := newAcceptor()
			a.Admit = func(peer dist.Hello) Admission {
				require.Equal(t, helloA(), peer)
				return AdmitAlive
			}
			_, err := a.Handshake(ctx, conn)
			if test.kind == nil {
				require.NoError(t, err)
				require.Equal(t, packets(status("alive"), goodChallenge(), goodAck()), conn.out.Bytes())
				return
			}
			requireFailure(t, err, test.kind)
			require.Equal(t, packets(status("alive"), goodChallenge()), conn.out.Bytes(), "no ack")
		})
	}
}

func TestAcceptorAssignsDynamicNames(t *testing.T) {
	a := newAcceptor()
	a.Admit = func(peer dist.Hello) Admission { require.Equal(t, gen.Atom("h"), peer.Name); return AdmitOK }
	seen := map[gen.Atom]bool{}
	for range 100 {
		conn := newScriptedConn(packets(appendSendName(nil, dist.Hello{Name: "h", Flags: dist.Visible | dist.FlagNameMe}), goodReply()))
		res, err := a.Handshake(ctx, conn)
		require.NoError(t, err)
		require.Regexp(t, "^[0-9A-Z]{13}@h$", string(res.Peer.Name))
		require.GreaterOrEqual(t, res.Peer.Creation, uint32(4))
		require.False(t, res.Flags.Has(dist.FlagPublished), "a node with an assigned name is hidden")
		require.False(t, seen[res.Peer.Name])
		seen[res.Peer.Name] = true
		said := splitPackets(t, conn.out.Bytes())
		require.Equal(t, appendNamed(nil, res.Peer.Name, res.Peer.Creation), said[0])
		h, _, err := parseChallenge(said[1])
		require.NoError(t, err)
		require.Equal(t, dist.Hidden|dist.FlagNameMe, h.Flags)
	}

	a.Admit = nil
	longest := gen.Atom(strings.Repeat("h.", 126) + "h")
	res, err := a.Handshake(ctx, newScriptedConn(packets(appendSendName(nil, dist.Hello{Name: longest, Flags: dist.Visible | dist.FlagNameMe}), goodReply())))
	require.NoError(t, err)
	require.Len(t, res.Peer.Name, dist.MaxName, "the name is shortened to fit")
}
