package dist

import (
	"bytes"
	"math/big"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
)

// plain contains the flags of a connection without distribution headers, whose frames are easy to build by hand.
const plain = Visible &^ (FlagDistHdrAtomCache | FlagFragments)

// control returns a frame with a control tuple, followed by the message, if one is given.
func control(t testing.TB, tuple etf.Tuple, message ...any) []byte {
	b, err := etf.Append([]byte{passThrough}, tuple)
	require.NoError(t, err)
	for _, m := range message {
		b, err = etf.Append(b, m)
		require.NoError(t, err)
	}
	return b
}

var none = gen.Atom("")

// received lists control messages that must be accepted regardless of the negotiated flags.
var received = []struct {
	name    string
	tuple   etf.Tuple
	message []any
	want    Signal
}{
	{name: "LINK", tuple: etf.Tuple{1, pidA(1), pidB(2)}, want: Signal{Kind: KindLink, From: pidA(1), To: pidB(2)}},
	{name: "SEND", tuple: etf.Tuple{2, none, pidB(2)}, message: []any{"m"},
		want: Signal{Kind: KindSend, To: pidB(2), Message: []byte("m")}},
	{name: "SEND with a cookie", tuple: etf.Tuple{2, gen.Atom("monster"), pidB(2)}, message: []any{"m"},
		want: Signal{Kind: KindSend, To: pidB(2), Message: []byte("m")}},
	{name: "SEND with a number", tuple: etf.Tuple{2, 17, pidB(2)}, message: []any{"m"},
		want: Signal{Kind: KindSend, To: pidB(2), Message: []byte("m")}},
	{name: "EXIT", tuple: etf.Tuple{3, pidA(1), pidB(2), reason},
		want: Signal{Kind: KindExit, From: pidA(1), To: pidB(2), Message: reason}},
	{name: "UNLINK", tuple: etf.Tuple{4, pidA(1), pidB(2)}, want: Signal{Kind: KindUnlink, From: pidA(1), To: pidB(2)}},
	{name: "REG_SEND", tuple: etf.Tuple{6, pidA(1), none, gen.Atom("rex")}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), Target: ToName, ToName: "rex", Message: args}},
	{name: "GROUP_LEADER", tuple: etf.Tuple{7, pidA(1), pidB(2)},
		want: Signal{Kind: KindGroupLeader, GroupLeader: pidA(1), To: pidB(2)}},
	{name: "EXIT2", tuple: etf.Tuple{8, pidA(1), pidB(2), reason},
		want: Signal{Kind: KindExit2, From: pidA(1), To: pidB(2), Message: reason}},
	{name: "SEND_TT", tuple: etf.Tuple{12, none, pidB(2), token}, message: []any{args},
		want: Signal{Kind: KindSend, To: pidB(2), Token: traced, Message: args}},
	{name: "EXIT_TT", tuple: etf.Tuple{13, pidA(1), pidB(2), token, reason},
		want: Signal{Kind: KindExit, From: pidA(1), To: pidB(2), Message: reason}},
	{name: "REG_SEND_TT", tuple: etf.Tuple{16, pidA(1), none, gen.Atom("rex"), token}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), Target: ToName, ToName: "rex", Token: traced, Message: args}},
	{name: "EXIT2_TT", tuple: etf.Tuple{18, pidA(1), pidB(2), token, reason},
		want: Signal{Kind: KindExit2, From: pidA(1), To: pidB(2), Message: reason}},
	{name: "MONITOR_P", tuple: etf.Tuple{19, pidA(1), pidB(2), refA(1)},
		want: Signal{Kind: KindMonitor, From: pidA(1), To: pidB(2), Ref: refA(1)}},
	{name: "MONITOR_P by name", tuple: etf.Tuple{19, pidA(1), gen.Atom("x"), refA(1)},
		want: Signal{Kind: KindMonitor, From: pidA(1), Target: ToName, ToName: "x", Ref: refA(1)}},
	{name: "DEMONITOR_P", tuple: etf.Tuple{20, pidA(1), pidB(2), refA(1)},
		want: Signal{Kind: KindDemonitor, From: pidA(1), To: pidB(2), Ref: refA(1)}},
	{name: "DEMONITOR_P by name", tuple: etf.Tuple{20, pidA(1), gen.Atom("x"), refA(1)},
		want: Signal{Kind: KindDemonitor, From: pidA(1), Target: ToName, ToName: "x", Ref: refA(1)}},
	{name: "MONITOR_P_EXIT", tuple: etf.Tuple{21, pidA(1), pidB(2), refB(1), reason},
		want: Signal{Kind: KindDown, From: pidA(1), To: pidB(2), Ref: refB(1), Message: reason}},
	{name: "MONITOR_P_EXIT by name", tuple: etf.Tuple{21, gen.Atom("x"), pidB(2), refB(1), reason},
		want: Signal{Kind: KindDown, FromName: "x", To: pidB(2), Ref: refB(1), Message: reason}},
	{name: "SEND_SENDER", tuple: etf.Tuple{22, pidA(1), pidB(2)}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), To: pidB(2), Message: args}},
	{name: "SEND_SENDER_TT", tuple: etf.Tuple{23, pidA(1), pidB(2), token}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), To: pidB(2), Token: traced, Message: args}},
	{name: "an invalid token", tuple: etf.Tuple{23, pidA(1), pidB(2), etf.Tuple{1, 2, -3, pidA(1), 0}}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), To: pidB(2), Message: args}},
	{name: "the largest numbers in a token", tuple: etf.Tuple{23, pidA(1), pidB(2), etf.Tuple{1 << 58, 2, 1 << 58, pidA(1), 1 << 58}},
		message: []any{args},
		want:    Signal{Kind: KindSend, From: pidA(1), To: pidB(2), Token: &Token{1 << 58, int64(2), 1 << 58, 1 << 58}, Message: args}},
	{name: "a larger number in a token", tuple: etf.Tuple{23, pidA(1), pidB(2), etf.Tuple{1, 2, 1<<58 + 1, pidA(1), 0}}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), To: pidB(2), Message: args}},
	{name: "PAYLOAD_EXIT", tuple: etf.Tuple{24, pidA(1), pidB(2)}, message: []any{reason},
		want: Signal{Kind: KindExit, From: pidA(1), To: pidB(2), Message: reason}},
	{name: "PAYLOAD_EXIT_TT", tuple: etf.Tuple{25, pidA(1), pidB(2), token}, message: []any{reason},
		want: Signal{Kind: KindExit, From: pidA(1), To: pidB(2), Message: reason}},
	{name: "PAYLOAD_EXIT2", tuple: etf.Tuple{26, pidA(1), pidB(2)}, message: []any{reason},
		want: Signal{Kind: KindExit2, From: pidA(1), To: pidB(2), Message: reason}},
	{name: "PAYLOAD_EXIT2_TT", tuple: etf.Tuple{27, pidA(1), pidB(2), token}, message: []any{reason},
		want: Signal{Kind: KindExit2, From: pidA(1), To: pidB(2), Message: reason}},
	{name: "PAYLOAD_MONITOR_P_EXIT", tuple: etf.Tuple{28, pidA(1), pidB(2), refB(1)}, message: []any{reason},
		want: Signal{Kind: KindDown, From: pidA(1), To: pidB(2), Ref: refB(1), Message: reason}},
	{name: "SPAWN_REQUEST", tuple: etf.Tuple{29, refA(1), pidA(1), pidA(2), etf.Tuple{gen.Atom("m"), gen.Atom("f"), 1}, etf.List{}},
		message: []any{args},
		want: Signal{Kind: KindSpawnRequest, Ref: refA(1), From: pidA(1), GroupLeader: pidA(2), Module: "m", Function: "f",
			Arity:   1,
			Options: etf.List{}, Message: args}},
	{name: "SPAWN_REQUEST_TT", tuple: etf.Tuple{30, refA(1), pidA(1), pidA(2), etf.Tuple{gen.Atom("m"), gen.Atom("f"), 1}, etf.List{}, token},
		message: []any{args},
		want: Signal{Kind: KindSpawnRequest, Ref: refA(1), From: pidA(1), GroupLeader: pidA(2), Module: "m", Function: "f",
			Arity:   1,
			Options: etf.List{}, Token: traced, Message: args}},
	{name: "SPAWN_REPLY", tuple: etf.Tuple{31, refB(1), pidB(2), 3, pidA(1)},
		want: Signal{Kind: KindSpawnReply, Ref: refB(1), To: pidB(2), SpawnFlags: SpawnLinked | SpawnMonitored, Result: pidA(1)}},
	{name: "SPAWN_REPLY_TT", tuple: etf.Tuple{32, refB(1), pidB(2), 0, gen.Atom("badopt"), token},
		want: Signal{Kind: KindSpawnReply, Ref: refB(1), To: pidB(2), Token: traced, Result: gen.Atom("badopt")}},
	{name: "ALIAS_SEND", tuple: etf.Tuple{33, pidA(1), refB(5)}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), Target: ToAlias, ToAlias: refB(5), Message: args}},
	{name: "ALIAS_SEND_TT", tuple: etf.Tuple{34, pidA(1), refB(5), token}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), Target: ToAlias, ToAlias: refB(5), Token: traced, Message: args}},
	{name: "UNLINK_ID", tuple: etf.Tuple{35, uint64(1<<64 - 1), pidA(1), pidB(2)},
		want: Signal{Kind: KindUnlinkID, ID: 1<<64 - 1, From: pidA(1), To: pidB(2)}},
	{name: "UNLINK_ID_ACK", tuple: etf.Tuple{36, 1 << 40, pidA(1), pidB(2)},
		want: Signal{Kind: KindUnlinkAck, ID: 1 << 40, From: pidA(1), To: pidB(2)}},

	{name: "37 to a pid", tuple: etf.Tuple{37, 0, pidA(1), pidB(2)}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), To: pidB(2), Message: args}},
	{name: "37 priority", tuple: etf.Tuple{37, 1, pidA(1), pidB(2)}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), To: pidB(2), Priority: true, Message: args}},
	{name: "37 to an alias", tuple: etf.Tuple{37, 4, pidA(1), refB(5)}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), Target: ToAlias, ToAlias: refB(5), Message: args}},
	{name: "37 to a name", tuple: etf.Tuple{37, 9, pidA(1), gen.Atom("x")}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), Target: ToName, ToName: "x", Priority: true, Message: args}},
	{name: "37 token", tuple: etf.Tuple{37, 6, pidA(1), refB(5), token}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), Target: ToAlias, ToAlias: refB(5), Token: traced, Message: args}},
	{name: "37 exit", tuple: etf.Tuple{37, 17, pidA(1), pidB(2)}, message: []any{reason},
		want: Signal{Kind: KindExit2, From: pidA(1), To: pidB(2), Priority: true, Message: reason}},
	{name: "37 exit to a name", tuple: etf.Tuple{37, 24, pidA(1), gen.Atom("x")}, message: []any{reason},
		want: Signal{Kind: KindExit2, From: pidA(1), Target: ToName, ToName: "x", Message: reason}},
	{name: "37 with an element of the future", tuple: etf.Tuple{37, 1 << 20, pidA(1), pidB(2), token, "more"}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), To: pidB(2), Message: args}},
	{name: "37 token and more", tuple: etf.Tuple{37, 2, pidA(1), pidB(2), token, "more"}, message: []any{args},
		want: Signal{Kind: KindSend, From: pidA(1), To: pidB(2), Token: traced, Message: args}},
	{name: "37 with flags beyond 64 bits", tuple: etf.Tuple{37, new(big.Int).Or(new(big.Int).Lsh(big.NewInt(1), 70), big.NewInt(1)), pidA(1), pidB(2)},
		message: []any{args}, want: Signal{Kind: KindSend, From: pidA(1), To: pidB(2), Priority: true, Message: args}},
}

func TestDecodesControlMessages(t *testing.T) {
	for _, tc := range received {
		t.Run(tc.name, func(t *testing.T) {
			frame := control(t, tc.tuple, tc.message...)
			in := newHalf(t, plain, Config{}).in
			for range 2 {
				s := Signal{Kind: KindDown, FromName: "left over"}
				whole, err := in.frame(frame, &s)
				require.NoError(t, err)
				require.True(t, whole)
				require.Equal(t, tc.want, s)
			}
			for n := 1; n < len(frame); n++ {
				_, err := newHalf(t, plain, Config{}).in.frame(frame[:n], new(Signal))
				require.ErrorIs(t, err, errFrame, "%d bytes", n)
			}
		})
	}
}

func TestInvalidControlMessagesAreRejected(t *testing.T) {
	stranger := gen.PID{Node: "c@h", ID: 1, Creation: 1}
	for name, b := range map[string][]byte{
		"not a tuple":             control(t, nil)[:2],
		"list":                    append([]byte{112, 131}, 106),
		"empty tuple":             control(t, etf.Tuple{}),
		"op 0":                    control(t, etf.Tuple{0, pidA(1), pidB(1)}),
		"op 5":                    control(t, etf.Tuple{5}),
		"op 38":                   control(t, etf.Tuple{38, pidA(1), pidB(1)}),
		"op -1":                   control(t, etf.Tuple{-1, pidA(1), pidB(1)}),
		"huge op":                 control(t, etf.Tuple{uint64(1)<<63 + 1, pidA(1), pidB(1)}),
		"op is an atom":           control(t, etf.Tuple{gen.Atom("x"), pidA(1), pidB(1)}),
		"too few":                 control(t, etf.Tuple{1, pidA(1)}),
		"37 too few":              control(t, etf.Tuple{37, 0, pidA(1)}, args),
		"37 says name":            control(t, etf.Tuple{37, 8, pidA(1), pidB(1)}, args),
		"37 says alias":           control(t, etf.Tuple{37, 4, pidA(1), pidB(1)}, args),
		"from is no pid":          control(t, etf.Tuple{22, gen.Atom("x"), pidB(1)}, args),
		"to is no pid":            control(t, etf.Tuple{22, pidA(1), gen.Atom("x")}, args),
		"name is no atom":         control(t, etf.Tuple{6, pidA(1), none, pidB(1)}, args),
		"alias is no ref":         control(t, etf.Tuple{33, pidA(1), pidB(1)}, args),
		"unlink -1":               control(t, etf.Tuple{35, -1, pidA(1), pidB(1)}),
		"link of a stranger":      control(t, etf.Tuple{1, stranger, pidB(1)}),
		"monitor of a stranger":   control(t, etf.Tuple{19, stranger, pidB(1), refA(1)}),
		"exit of a stranger":      control(t, etf.Tuple{3, stranger, pidB(1), reason}),
		"exit2 of a stranger":     control(t, etf.Tuple{26, stranger, pidB(1)}, reason),
		"no message":              control(t, etf.Tuple{22, pidA(1), pidB(1)}),
		"message without version": append(control(t, etf.Tuple{22, pidA(1), pidB(1)}), 106),
		"mfa":                     control(t, etf.Tuple{29, refA(1), pidA(1), pidA(1), etf.Tuple{gen.Atom("m")}, etf.List{}}, args),
		"mfa is a list":           control(t, etf.Tuple{29, refA(1), pidA(1), pidA(1), etf.List{gen.Atom("m")}, etf.List{}}, args),
		"compressed":              append(control(t, etf.Tuple{22, pidA(1), pidB(1)}), 131, 80, 0, 0, 0, 1, 0),
		"huge tuple":              {112, 131, 105, 255, 255, 255, 255, 97, 1},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := newHalf(t, plain, Config{}).in.frame(b, new(Signal))
			require.ErrorIs(t, err, errFrame)
		})
	}
	_, err := newHalf(t, plain, Config{}).in.frame(control(t, etf.Tuple{22, pidA(1), 7}, args), new(Signal))
	require.EqualError(t, err, "malformed frame: operation 22: etf: invalid term at byte 23: expected a pid, not tag 97")
}

// If a control tuple lacks an element, the message that follows the tuple must not be read in its place.
func TestShortControlTupleIsRejected(t *testing.T) {
	frame := []byte{versionByte, headerNormal, 0}
	for _, term := range []any{etf.Tuple{1, pidA(1)}, pidB(1)} {
		b, err := etf.Marshal(term)
		require.NoError(t, err)
		frame = append(frame, b[1:]...) // without the version byte
	}
	_, err := newHalf(t, Visible, Config{}).in.frame(frame, new(Signal))
	require.ErrorContains(t, err, "operation 1: too few elements")
}

// A valid term that is too deeply nested to decode causes an error for its recipient, but the connection stays open.
func TestDeeplyNestedMessageDoesNotCloseConnection(t *testing.T) {
	const depth = 100_000
	frame := append(control(t, etf.Tuple{22, pidA(1), pidB(1)}), 131)
	frame = append(frame, bytes.Repeat([]byte{108, 0, 0, 0, 1}, depth)...) // lists of one element
	frame = append(frame, bytes.Repeat([]byte{106}, depth+1)...)
	var s Signal
	whole, err := newHalf(t, plain, Config{}).in.frame(frame, &s)
	require.NoError(t, err)
	require.True(t, whole)
	var term any
	require.ErrorContains(t, s.Message.(etf.Raw).Unmarshal(&term), "nested too deeply")
}

// This node's pids are translated to their wire format when sent, and back when received.
func TestLocalPIDsAreTranslatedToAndFromWireFormat(t *testing.T) {
	local := &etf.Identity{Node: "a@h", Creation: ourCreation, Runtime: 1 << 40}
	own := gen.PID{Node: "a@h", ID: 70_000, Creation: local.Runtime}
	h := newHalf(t, Visible, Config{Local: local})
	h.in.terms.Local = nil // the peer has a different identity
	want := gen.PID{Node: "a@h", ID: 2<<32 | 70_000&0x7fff, Creation: ourCreation}
	for range 3 {
		require.Equal(t, want, h.pass(&Signal{Kind: KindSend, From: own, To: pidB(2), Message: own}).From)
	}
	h.in.terms.Local = local
	for range 3 {
		s := h.pass(&Signal{Kind: KindSend, From: own, To: pidB(2), Message: own})
		require.Equal(t, own, s.From)
		require.Equal(t, own, s.Message)
	}
}

// Pids with large IDs can't be sent to nodes without V4_NC, such as OTP 23. The send fails, but the connection stays usable.
func TestLargePIDsRequireV4NC(t *testing.T) {
	h := newHalf(t, Visible&^FlagV4NC, Config{})
	require.Error(t, h.add(message(1<<20, 2, args)))
	require.NoError(t, h.add(message(1<<15-1, 2, args)))
	h = newHalf(t, Visible, Config{})
	require.NoError(t, h.add(message(1<<20, 2, args)))
}
