package handshake

import (
	"bytes"
	"testing"

	"gonode/dist"

	"github.com/stretchr/testify/require"
)

// FuzzHandshakePackets checks that re-encoding a parsed packet gives the original, except for ignored trailing data.
func FuzzHandshakePackets(f *testing.F) {
	for _, packet := range packetsOf() {
		f.Add(packet)
	}
	f.Add(oldSendName(dist.Visible, "a@h"))
	f.Add(status("ok_simultaneous"))
	f.Add([]byte("n\x00\x05\x00\x00\x00\x00\x00\x00\x00\x00b@h"))
	f.Fuzz(func(t *testing.T, b []byte) {
		for name, parse := range parsers {
			again, err := parse(bytes.Clone(b))
			if err == nil {
				require.True(t, bytes.HasPrefix(b, again), "%s: %x became %x", name, b, again)
			}
		}
	})
}

// requireAuthenticated checks the result of a handshake in which the peer sent arbitrary packets. The handshake may succeed
// only if those packets contain the correct cookie digest, which is passed as secret.
func requireAuthenticated(t *testing.T, conn *scriptedConn, res dist.Result, err error, secret []byte) {
	if err != nil {
		he, ok := err.(*Error)
		require.True(t, ok, "%T", err)
		require.NotNil(t, he.Kind)
		require.NotContains(t, err.Error(), testCookie)
		require.Zero(t, res)
		return
	}
	require.True(t, conn.deadline.Load().IsZero())
	require.True(t, res.Flags.Has(dist.Mandatory))
	_, _, err = dist.ParseName(string(res.Peer.Name))
	require.NoError(t, err)
	_, _, err = dist.ParseName(string(res.Self.Name))
	require.NoError(t, err)
	all := make([]byte, conn.in.Size())
	_, _ = conn.in.ReadAt(all, 0)
	require.True(t, bytes.Contains(all, secret), "a peer without the cookie was accepted")
}

// FuzzInitiator checks that an Initiator never accepts a peer without the cookie, whatever the peer sends.
func FuzzInitiator(f *testing.F) {
	good := packets(goodChallenge(), goodAck())
	for _, s := range []string{"ok", "alive", "nok", "not_allowed", "ok_simultaneous", "?"} {
		f.Add(append(packets(status(s)), good...), false, true)
	}
	f.Add(append(packets(appendNamed(nil, "1A@h", 4)), good...), true, false)
	for _, r := range recordings(f) {
		f.Add(r.recv, r.dynamic, false)
	}
	f.Fuzz(func(t *testing.T, in []byte, asks, alive bool) {
		i := newInitiator()
		i.Alive = func() bool { return alive }
		if asks {
			i.Self = dist.Hello{Name: "h", Flags: dist.Hidden | dist.FlagNameMe}
		}
		conn := newScriptedConn(in)
		res, err := i.Handshake(ctx, conn)
		digest := digestOf(testCookie, challengeA)
		requireAuthenticated(t, conn, res, err, digest[:])
	})
}

// FuzzAcceptor checks that an Acceptor never accepts a peer that doesn't know the cookie, whatever the peer sends.
func FuzzAcceptor(f *testing.F) {
	for n := range int(AdmitNotAllowed) + 1 {
		f.Add(packets(goodSendName(), goodReply()), n)
		f.Add(packets(goodSendName(), status("true"), goodReply()), n)
	}
	f.Add(packets(oldSendName(dist.Visible, "a@h"), appendComplement(nil, helloA()), goodReply()), 0)
	f.Add(packets(appendSendName(nil, dist.Hello{Name: "h", Flags: dist.Hidden | dist.FlagNameMe}), goodReply()), 0)
	for _, r := range recordings(f) {
		f.Add(r.recv, 0)
		f.Add(r.sent, 0)
	}
	f.Fuzz(func(t *testing.T, in []byte, admission int) {
		digest := digestOf(testCookie, challengeB)
		a := newAcceptor()
		a.Admit = func(dist.Hello) Admission { return Admission(admission) }
		conn := newScriptedConn(in)
		res, err := a.Handshake(ctx, conn)
		requireAuthenticated(t, conn, res, err, digest[:])
	})
}
