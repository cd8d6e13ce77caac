package etf

import (
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

// uuid is like UUID in github.com/google/uuid.
type uuid [16]byte

func (u uuid) MarshalText() ([]byte, error) {
	s := hex.EncodeToString(u[:])
	return []byte(strings.Join([]string{s[:8], s[8:12], s[12:16], s[16:20], s[20:]}, "-")), nil
}

func (u *uuid) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(strings.ReplaceAll(string(text), "-", ""))
	if err != nil || len(text) != 36 {
		return errors.New("no UUID")
	}
	copy(u[:], b)
	return nil
}

// nullUUID is like uuid.NullUUID, whose MarshalText returns "null" if Valid is false.
type nullUUID struct {
	UUID  uuid
	Valid bool
}

func (nullUUID) MarshalText() ([]byte, error) { return []byte("null"), nil }
func (*nullUUID) Scan(any) error              { return errors.New("not used") }

// nullString is like null.String in github.com/guregu/null.
type nullString struct{ sql.NullString }

func (nullString) MarshalText() ([]byte, error) { return nil, nil }

// rgb has a MarshalText method with a pointer receiver.
type rgb struct{ R, G, B uint8 }

func (c *rgb) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, []byte{c.R, c.G, c.B}), nil }

// stamped inherits MarshalText from netip.Addr. Encoding it with that method would lose Name.
type stamped struct {
	netip.Addr
	Name string
}

type page[T any] struct {
	Items []T
	Next  sql.Null[T]
}

// This test checks how types with text or SQL methods are encoded, and that they decode to equal values.
func TestTextAndSQLTypesRoundTrip(t *testing.T) {
	id := uuid{0x55, 0x0e, 15: 7}
	const text = `<<"550e0000-0000-0000-0000-000000000007">>`
	addr := netip.MustParseAddr("10.0.0.1")
	for _, tt := range []struct {
		in   any
		want string
		out  any // pointer to a zero value
	}{
		{id, text, new(uuid)},
		{[]uuid{id}, `[` + text + `]`, new([]uuid)},
		{map[uuid]int{id: 1}, `#{` + text + ` => 1}`, new(map[uuid]int)},
		{&id, text, new(*uuid)},
		{(*uuid)(nil), `nil`, new(*uuid)},
		{addr, `<<"10.0.0.1">>`, new(netip.Addr)},
		{net.IPv4(10, 0, 0, 1), `<<"10.0.0.1">>`, new(net.IP)},
		{net.IP(nil), `nil`, new(net.IP)},
		{slog.LevelWarn, `<<"WARN">>`, new(slog.Level)},
		{map[slog.Level]int{slog.LevelWarn: 1}, `#{<<"WARN">> => 1}`, new(map[slog.Level]int)},
		{stamped{addr, "a"}, `#{addr => <<"10.0.0.1">>,name => <<"a">>}`, new(stamped)},
		{sql.NullString{String: "a", Valid: true}, `<<"a">>`, new(sql.NullString)},
		{sql.NullString{}, `nil`, new(sql.NullString)},
		{sql.NullInt64{Int64: 0, Valid: true}, `0`, new(sql.NullInt64)},
		{sql.Null[uuid]{V: id, Valid: true}, text, new(sql.Null[uuid])},
		{nullUUID{id, true}, text, new(nullUUID)},
		{nullUUID{}, `nil`, new(nullUUID)},
		{nullString{sql.NullString{String: "a", Valid: true}}, `<<"a">>`, new(nullString)},
		{struct {
			sql.NullString
			A int
		}{A: 1}, `#{null_string => nil,a => 1}`, nil},
		{page[int]{[]int{300}, sql.Null[int]{}}, `#{items => [300],next => nil}`, new(page[int])},
		{json.RawMessage(`{"a":1}`), `<<"{\"a\":1}">>`, new(json.RawMessage)},
		{rgb{255, 0, 1}, `<<"ff0001">>`, nil},
		{map[string]rgb{"a": {255, 0, 1}}, `#{<<"a">> => <<"ff0001">>}`, nil},
	} {
		term, err := termOf(tt.in)
		require.NoError(t, err, tt.want)
		require.Equal(t, tt.want, Format(term))
		if tt.out != nil {
			require.NoError(t, Convert(term, tt.out), tt.want)
			require.Equal(t, tt.in, deref(tt.out))
		}
	}
}

// Types with UnmarshalText also accept terms that aren't text, as sent by Ecto.
func TestTextUnmarshalersAcceptNonTextTerms(t *testing.T) {
	var id uuid
	require.NoError(t, unmarshalText(t, `<<1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16>>`, &id))
	require.Equal(t, uuid{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}, id)
	var level slog.Level
	require.NoError(t, unmarshalText(t, `4`, &level))
	require.Equal(t, slog.LevelWarn, level)
	require.NoError(t, unmarshalText(t, `debug`, &level))
	require.Equal(t, slog.LevelDebug, level)
	for _, tt := range []struct {
		text   string
		target any
		want   string
	}{
		{`<<"x">>`, new(uuid), "doesn't fit etf.uuid: no UUID"},
		{`nil`, new(uuid), "etf: nil doesn't fit etf.uuid; use *etf.uuid for a value that may be nil"},
		{`1.5`, new(netip.Addr), "etf: "},
		{`a`, new(sql.NullInt64), "etf: :a doesn't fit int64"},
	} {
		require.ErrorContains(t, unmarshalText(t, tt.text, tt.target), tt.want)
	}
}

// member hides its password with a method that has a pointer receiver.
type member struct{ Name, Password string }

func (m *member) MarshalETF() (any, error) { return map[gen.Atom]string{"name": m.Name}, nil }

// blanked has a MarshalETF method that returns another blanked, without the password.
type blanked struct{ Name, Password string }

func (b *blanked) MarshalETF() (any, error) { return blanked{Name: b.Name}, nil }

func TestMarshalerWithPointerReceiverIsAlsoUsedForValues(t *testing.T) {
	ada := member{"Ada", "secret"}
	for _, in := range []any{
		ada, &ada, []member{ada}, [1]member{ada}, []any{ada}, map[string]member{"a": ada}, map[member]int{ada: 1},
		struct{ Owner member }{ada}, struct{ member }{ada}, sql.Null[member]{V: ada, Valid: true}, Tuple{ada},
		blanked(ada), &blanked{"Ada", "secret"},
		struct {
			Options member `etf:",keyword"`
		}{ada},
		struct {
			Set map[member]struct{} `etf:",mapset"`
		}{map[member]struct{}{ada: {}}},
	} {
		term, err := termOf(in)
		require.NoError(t, err, "%T", in)
		require.Contains(t, Format(term), "Ada", "%T", in)
		require.NotContains(t, Format(term), "secret", "%T", in)
	}
}

func TestEmbeddedPointerToTextMarshalerRoundTrips(t *testing.T) {
	type deadline struct{ *time.Time }
	at := time.Date(2026, 2, 3, 4, 5, 6, 0, time.UTC)
	for want, in := range map[string]deadline{`nil`: {}, `<<"2026-02-03T04:05:06Z">>`: {&at}} {
		require.Equal(t, want, Format(in))
		var out deadline
		require.NoError(t, Convert(in, &out))
		require.Equal(t, in, out)
	}
}

// tristate distinguishes null from a missing value, like Nullable in oapi-codegen.
type tristate map[bool]int

func (s *tristate) UnmarshalJSON([]byte) error {
	*s = tristate{false: 0}
	return nil
}

func TestNullableMapDistinguishesNilFromMissing(t *testing.T) {
	var patch struct{ Given, Missing tristate }
	require.NoError(t, unmarshalText(t, `#{given => nil}`, &patch))
	require.Equal(t, tristate{false: 0}, patch.Given)
	require.Nil(t, patch.Missing)
}

func TestOmitEmptyAndOmitZero(t *testing.T) {
	type item struct {
		Empty, Nil   []int     `etf:",omitempty"`
		Empty2, Nil2 []int     `etf:",omitzero"`
		At           time.Time `etf:",omitzero"`
	}
	term, err := termOf(item{Empty: []int{}, Empty2: []int{}, At: time.Time{}.Local()})
	require.NoError(t, err)
	require.Equal(t, `#{empty2 => []}`, Format(term))
}

// TestErrorIs checks that errors.Is matches a received error by its reason.
func TestErrorIs(t *testing.T) {
	receive := func(reason any) error {
		data, err := Marshal(&Error{Reason: reason})
		require.NoError(t, err)
		return fmt.Errorf("reserve: %w", Unmarshal(data, OK(nil)))
	}
	notFound := &Error{Reason: gen.Atom("not_found")}
	require.ErrorIs(t, receive(gen.Atom("not_found")), notFound)
	require.ErrorIs(t, receive("sold out"), &Error{Reason: "sold out"})
	require.ErrorIs(t, receive(Tuple{gen.Atom("limit"), 3}), &Error{Reason: Tuple{gen.Atom("limit"), 3}})
	require.ErrorIs(t, receive(Tuple{gen.Atom("not_found"), "item 7"}), notFound, "a reason with a text")
	require.NotErrorIs(t, receive(Tuple{gen.Atom("not_found"), 7}), notFound)
	require.NotErrorIs(t, receive(gen.Atom("moved")), notFound)
	require.NotErrorIs(t, receive("not_found"), notFound)
	require.NotErrorIs(t, receive(gen.Atom("not_found")), (*Error)(nil))
	require.NotErrorIs(t, error((*Error)(nil)), notFound)
}
