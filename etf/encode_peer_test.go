package etf

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

// Encoding fails if the peer wouldn't be able to decode the term.
func TestEncodeRejectsTermsPeerCannotDecode(t *testing.T) {
	record := Record{Module: "m", Name: "n"}
	for _, tt := range []struct {
		term any
		what string // the expected error; empty if the peer can decode the term
	}{
		{gen.PID{Node: "p@h", ID: 1<<28 - 1, Creation: 1}, ""},
		{gen.PID{Node: "p@h", ID: 1 << 28, Creation: 1}, "28 bits"},
		{gen.PID{Node: "p@h", ID: 1 << 63, Creation: 1}, ""}, // a large serial, as OTP 26 allows
		{Port{Node: "p@h", ID: 1<<28 - 1}, ""},
		{Port{Node: "p@h", ID: 1 << 28}, "28 bits"},
		{gen.Ref{Node: "p@h", ID: [3]uint64{1<<18 - 1, 0, 3 << 32}}, ""},
		{gen.Ref{Node: "p@h", ID: [3]uint64{1 << 18, 0, 3 << 32}}, "18 bits"},
		{gen.Alias{Node: "p@h", ID: [3]uint64{1 << 18, 0, 1 << 32}}, "18 bits"},
		{record, "native record"},
		{Fun{Module: "m", PID: gen.PID{Node: "x@h"}, Free: []any{record}}, "native record"},
	} {
		term := Tuple{tt.term}
		b, err := (&Encoder{}).AppendTerm(nil, term)
		require.NoError(t, err, "%v", tt.term)
		got, _, err := (&Decoder{}).Term(b)
		require.NoError(t, err)
		toPeer := &Encoder{Peer: "p@h", NoRecords: true}
		for _, term := range []any{term, got} {
			out, err := toPeer.AppendTerm([]byte("before"), term)
			if tt.what == "" {
				require.NoError(t, err, "%v", tt.term)
				require.Equal(t, string(b), string(out[6:]))
				continue
			}
			require.ErrorContains(t, err, tt.what)
			require.Equal(t, "before", string(out))
		}
		_, err = (&Encoder{Peer: "other@h"}).AppendTerm(nil, term)
		require.NoError(t, err, "%v", tt.term)
	}
}

func TestEncodeReturnsIdentifiersThatPeerCanCreate(t *testing.T) {
	const current, former = 7, 6
	pid := func(creation int64) any { return gen.PID{Node: "p@h", ID: 1<<64 - 1, Creation: creation} }
	ref := func(creation int64) any {
		return gen.Ref{Node: "p@h", ID: [3]uint64{1 << 31, 1, 5 << 32}, Creation: creation}
	}
	port := func(id uint64) any { return Port{Node: "p@h", ID: id, Creation: current} }
	for name, tt := range map[string]struct {
		ids               IDRange
		small             bool
		accepted, refused []any
	}{
		"OTP 25": {
			ids:      IDsOfOTP25,
			accepted: []any{pid(former), ref(former)},
			refused:  []any{pid(current), pid(0), ref(current), ref(0), port(1 << 28)},
		},
		"OTP 28": {
			ids:      IDsOfOTP28,
			accepted: []any{pid(former), ref(former), port(1<<60 - 1)},
			refused:  []any{pid(current), ref(current), port(1 << 60)},
		},
		"not a BEAM": {ids: AnyIDs, accepted: []any{pid(current), ref(current), port(1<<64 - 1)}},
		"not a BEAM, without V4_NC": {
			ids: AnyIDs, small: true,
			accepted: []any{pid(current), ref(current), port(1<<64 - 1)},
			refused:  []any{gen.PID{Node: "other@h", ID: 1 << 20, Creation: current}},
		},
	} {
		e := Encoder{Peer: "p@h", PeerCreation: current, PeerIDs: tt.ids, SmallIDs: tt.small}
		for _, term := range tt.accepted {
			_, err := e.AppendTerm(nil, term)
			require.NoError(t, err, name)
		}
		for _, term := range tt.refused {
			_, err := e.AppendTerm(nil, term)
			require.Error(t, err, "%s: %v", name, term)
		}
	}
}
