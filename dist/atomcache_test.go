package dist

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"gonode/etf"
	"gonode/internal/util/wire"
)

func fromHex(t testing.TB, s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	require.NoError(t, err)
	return b
}

// TestHeadersMatchThoseRecordedFromErlang uses consecutive headers from a connection to OTP 25.
func TestHeadersMatchThoseRecordedFromErlang(t *testing.T) {
	wide := gen.Atom(strings.Repeat("é", 200))
	b1 := gen.Atom("b1@vm")
	py2 := gen.Atom("py2@vm")
	rex := gen.Atom("rex")
	var out atomsOut
	for _, tc := range []struct {
		hex  string
		refs []headerRef
	}{
		{"03 e80c 1d 05 6231 40766d 25 06 7079 3240766d 59 03 726578",
			[]headerRef{{0x01d, b1}, {0x625, py2}, {0x459, rex}}},
		{"03 6004 1d 25 59", []headerRef{{0x01d, b1}, {0x625, py2}, {0x459, rex}}},
		{"04 60e401 1d 25 59 53 0190" + hex.EncodeToString([]byte(wide)),
			[]headerRef{{0x01d, b1}, {0x625, py2}, {0x459, rex}, {0x653, wide}}},
		{"04 606401 1d 25 59 53",
			[]headerRef{{0x01d, b1}, {0x625, py2}, {0x459, rex}, {0x653, wide}}},
		{"00", nil},
	} {
		require.Equal(t, hex.EncodeToString(fromHex(t, tc.hex)), hex.EncodeToString(out.appendRefs(nil, tc.refs)))
	}
	var in atomsIn
	for _, h := range []string{
		"03 e80c 1d 05 6231 40766d 25 06 7079 3240766d 59 03 726578", "03 6004 1d 25 59",
		"04 60e401 1d 25 59 53 0190" + hex.EncodeToString([]byte(wide)),
	} {
		b := fromHex(t, h)
		for n := range b {
			cut := in
			r := wire.NewReader(b[:n])
			cut.readRefs(&r)
			require.Error(t, r.Err(), "%d bytes of %s", n, h)
		}
		r := wire.NewReader(b)
		atoms := in.readRefs(&r)
		require.NoError(t, r.Err())
		require.Zero(t, r.Len())
		require.Equal(t, []any{b1, py2, rex, wide}[:len(atoms)], atoms)
	}
}

// A header uses two-byte atom lengths only if an atom is longer than 255 bytes.
func TestHeaderUsesTwoByteLengthsOnlyForLongAtoms(t *testing.T) {
	for head, atom := range map[string]string{
		"01 08 05 ff":   strings.Repeat("a", 255),
		"01 18 05 0100": strings.Repeat("é", 128),
		"01 18 05 03fc": strings.Repeat("😀", 255),
	} {
		header := append(fromHex(t, head), atom...)
		require.Equal(t, header, new(atomsOut).appendRefs(nil, []headerRef{{5, gen.Atom(atom)}}))
		r := wire.NewReader(header)
		require.Equal(t, []any{gen.Atom(atom)}, new(atomsIn).readRefs(&r))
		require.NoError(t, r.Err())
	}
}

func TestInvalidHeadersAreRejected(t *testing.T) {
	for name, h := range map[string]string{
		"unset slot":     "01 00 05",
		"not UTF-8":      "01 08 05 02 c328",
		"too many bytes": "01 18 05 03fd" + strings.Repeat("61", 1021),
		"too many chars": "01 18 05 0100" + strings.Repeat("61", 256),
	} {
		r := wire.NewReader(fromHex(t, h))
		new(atomsIn).readRefs(&r)
		require.Error(t, r.Err(), name)
	}
	r := wire.NewReader(fromHex(t, "01 08 05 00")) // the empty atom is valid
	require.Equal(t, []any{gen.Atom("")}, new(atomsIn).readRefs(&r))
	require.NoError(t, r.Err())
}

func TestMoreAtomsThanFitInHeaderRoundTrip(t *testing.T) {
	h := newHalf(t, Visible, Config{})
	var list etf.List
	for i := range 400 {
		list = append(list, gen.Atom(fmt.Sprintf("atom_%d", i)))
	}
	for range 3 {
		require.Equal(t, list, h.pass(message(1, 2, list)).Message)
	}
	require.Equal(t, gen.Atom(strings.Repeat("é", 255)), h.pass(message(1, 2, gen.Atom(strings.Repeat("é", 255)))).Message)
	require.Equal(t, gen.Atom(""), h.pass(message(1, 2, gen.Atom(""))).Message)
	for _, bad := range []gen.Atom{"\xff", gen.Atom(strings.Repeat("x", 256))} {
		require.Error(t, h.add(message(1, 2, bad)))
	}
	require.Equal(t, list, h.pass(message(1, 2, list)).Message)
}

// Atoms that share a slot replace each other in the cache. If a message contains both, only the first one uses the
// slot.
func TestAtomsSharingCacheSlotRoundTrip(t *testing.T) {
	one := gen.Atom("one")
	var two gen.Atom
	for i := 0; two == ""; i++ {
		if a := gen.Atom(fmt.Sprintf("x%d", i)); atomSlot(a) == atomSlot(one) {
			two = a
		}
	}
	h := newHalf(t, Visible, Config{})
	for _, m := range []any{one, two, etf.List{one, two, one}, etf.List{two, one}, two, one, one} {
		require.Equal(t, m, h.pass(message(1, 2, m)).Message)
	}
}

// Atoms must be told apart by content, not by address. The test uses overlapping substrings and copies of them.
func TestSimilarAtomsAreNotConfused(t *testing.T) {
	h := newHalf(t, Visible, Config{})
	text := "abcaxcabc" + strings.Repeat("x", 90)
	rapid.Check(t, func(t *rapid.T) {
		atom := rapid.Custom(func(t *rapid.T) gen.Atom {
			from := rapid.IntRange(0, len(text)).Draw(t, "from")
			part := text[from:rapid.IntRange(from, min(from+5, len(text))).Draw(t, "to")]
			if rapid.Bool().Draw(t, "copied") {
				part = strings.Clone(part)
			}
			return gen.Atom(part)
		})
		var list etf.List
		for _, a := range rapid.SliceOfN(atom, 1, 100).Draw(t, "atoms") {
			list = append(list, a)
		}
		require.Equal(t, list, h.pass(message(1, 2, list)).Message)
	})
}

// The same message is sent three times. The second and third frames are equal, and smaller than the first, which filled the
// atom cache.
func TestCachedAtomsShrinkFrame(t *testing.T) {
	// Slots are random, and an atom that shares its slot with a node's name is sent as text.
	taken := map[uint16]bool{atomSlot(pidA(1).Node): true, atomSlot(pidB(2).Node): true}
	for _, prefix := range []string{"hello", strings.Repeat("é", 254)} {
		atom := prefix + "a"
		for letter := 'b'; taken[atomSlot(gen.Atom(atom))]; letter++ {
			atom = prefix + string(letter)
		}
		h := newHalf(t, Visible, Config{})
		var frames [3][]byte
		for i := range frames {
			require.NoError(t, h.add(message(1, 2, gen.Atom(atom))))
			frames[i] = h.wire()
			_, err := h.receive(frames[i])
			require.NoError(t, err)
		}
		require.LessOrEqual(t, len(frames[1]), len(frames[0])-len(atom))
		require.Equal(t, frames[1], frames[2])
	}
}

// TestFramesMatchProtocolDocumentation checks complete frames built by hand from the protocol documentation.
func TestFramesMatchProtocolDocumentation(t *testing.T) {
	plain := Visible &^ (FlagDistHdrAtomCache | FlagFragments)
	for _, tc := range []struct {
		name  string
		flags Flags
		hex   string
	}{
		{"pass through", plain, "70 83 68 03 61 02 77 00" + "58 77 03 624068 00000002 00000000 000007d2" + "83 77 02 6f6b"},
		{"no atoms", Visible &^ FlagDistHdrAtomCache, "83 44 00 68 03 61 02 77 00" + "58 77 03 624068 00000002 00000000 000007d2" + "77 02 6f6b"},
		{"cache", Visible, "83 44 02 88 00" + "26 03 624068" + "ff 02 6f6b" + "68 03 61 02 77 00" + "58 52 00 00000002 00000000 000007d2" + "52 01"},
	} {
		var s Signal
		whole, err := newHalf(t, tc.flags, Config{}).in.frame(fromHex(t, tc.hex), &s)
		require.NoError(t, err, tc.name)
		require.True(t, whole)
		require.Equal(t, Signal{Kind: KindSend, To: pidB(2), Message: gen.Atom("ok")}, s, tc.name)
		h := newHalf(t, tc.flags, Config{})
		require.NoError(t, h.add(&s))
		if tc.flags != Visible { // with an atom cache, the bytes depend on which slots the sender picks
			require.Equal(t, hex.EncodeToString(fromHex(t, tc.hex)), hex.EncodeToString(h.wire()[4:]), tc.name)
		}
	}
}
