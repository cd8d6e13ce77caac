package etf

import (
	"encoding/json"
	"fmt"
	"strconv"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

func benchTerms() map[string]any {
	ints := make(List, 10_000)
	for i := range ints {
		ints[i] = int64(i * 1000)
	}
	m := make(Map, 1000)
	for i := range m {
		m[i] = Pair{[]byte{byte(i), byte(i >> 8)}, int64(i)}
	}
	pid := gen.PID{Node: "node@example.org", ID: 1000, Creation: 77}
	ref := gen.Ref{Node: "node@example.org", Creation: 77, ID: [3]uint64{1 | 2<<32, 3, 3 << 32}}
	return map[string]any{
		"call": Tuple{gen.Atom("$gen_call"), Tuple{pid, ref}, Tuple{gen.Atom("get"), []byte("some key"), int64(5000)}},
		"ints": ints,
		"map":  m,
		"small": Map{
			{gen.Atom("id"), int64(1)}, {gen.Atom("name"), []byte("Ada")}, {gen.Atom("tags"), List{gen.Atom("a"), gen.Atom("b")}},
		},
		"maps":      benchMaps(),
		"charlists": benchCharlists(),
		"binary":    make([]byte, 64<<10),
	}
}

// benchMaps returns a typical message, a list of 50 maps.
func benchMaps() List {
	l := make(List, 50)
	for i := range l {
		l[i] = Map{
			{gen.Atom("id"), int64(i)}, {gen.Atom("name"), []byte("user " + strconv.Itoa(i))}, {gen.Atom("active"), gen.Atom("true")},
			{gen.Atom("score"), float64(i) * 1.5}, {gen.Atom("tags"), List{gen.Atom("admin"), gen.Atom("staff")}},
		}
	}
	return l
}

// benchCharlists returns an Erlang-style message: 50 maps, each of which has a proplist of charlists.
func benchCharlists() List {
	l := make(List, 50)
	for i := range l {
		l[i], _ = ParseText(`#{name => <<"user">>, score => 1.5, role => admin,
			tags => [{city, "Bern"}, {street, "Main Street"}, {zip, "3000"}]}`)
	}
	return l
}

func BenchmarkDecode(b *testing.B) {
	for name, term := range benchTerms() {
		b.Run(name, func(b *testing.B) {
			in, err := Append(nil, term)
			require.NoError(b, err)
			d := Decoder{}
			b.SetBytes(int64(len(in)))
			b.ReportAllocs()
			for b.Loop() {
				if _, _, err := d.Term(in[1:]); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkEncode(b *testing.B) {
	for name, term := range benchTerms() {
		b.Run(name, func(b *testing.B) {
			var e Encoder
			out, err := e.AppendTerm(nil, term)
			require.NoError(b, err)
			b.SetBytes(int64(len(out)))
			b.ReportAllocs()
			for b.Loop() {
				if out, err = e.AppendTerm(out[:0], term); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkDecodeCached decodes a term whose atoms are in a distribution header.
func BenchmarkDecodeCached(b *testing.B) {
	atoms := table{max: 255}
	e := Encoder{Atoms: &atoms}
	in, err := e.AppendTerm(nil, benchMaps())
	require.NoError(b, err)
	d := Decoder{Atoms: atoms.boxed()}
	b.ReportAllocs()
	for b.Loop() {
		if _, _, err := d.Term(in); err != nil {
			b.Fatal(err)
		}
	}
}

type account struct {
	ID     int      `json:"id"`
	Name   string   `json:"name"`
	Active bool     `json:"active"`
	Score  float64  `json:"score"`
	Tags   []string `json:"tags"`
}

// BenchmarkStructs compares etf with encoding/json.
func BenchmarkStructs(b *testing.B) {
	accounts := make([]account, 50)
	for i := range accounts {
		accounts[i] = account{i, "user " + strconv.Itoa(i), true, float64(i) * 1.5, []string{"admin", "staff"}}
	}
	for _, format := range []struct {
		name      string
		marshal   func(any) ([]byte, error)
		unmarshal func([]byte, any) error
	}{{"etf", Marshal, Unmarshal}, {"json", json.Marshal, json.Unmarshal}} {
		data, err := format.marshal(accounts)
		require.NoError(b, err)
		b.Run("encode/"+format.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := format.marshal(accounts); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run("decode/"+format.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				var out []account
				if err := format.unmarshal(data, &out); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkEncodeRaw encodes a converted value with an atom table, as a broadcast does for each node.
func BenchmarkEncodeRaw(b *testing.B) {
	type order struct {
		ID, UserID, Total int
		Status            string `etf:",atom"`
		Name, Email, Note string
		Paid              bool
		InsertedAt        time.Time
	}
	orders := make([]order, 50)
	accounts := make([]account, 50)
	for i := range orders {
		orders[i] = order{i, i, 100 * i, "open", "Ada", "ada@example.com", "", i%2 == 0, time.Unix(1.7e9, 0)}
		accounts[i] = account{i, "Ada", true, 1.5, []string{"admin"}}
	}
	settings := make(Map, 200)
	for i := range settings {
		settings[i] = Pair{gen.Atom(strconv.Itoa(i) + "_setting"), i}
	}
	for _, rows := range []struct {
		name  string
		value any
	}{{"few_atoms", accounts}, {"many_atoms", orders}, {"distinct_atoms", settings}} {
		var raw Raw
		require.NoError(b, Convert(rows.value, &raw))
		b.Run(rows.name, func(b *testing.B) {
			e := Encoder{Atoms: &table{max: 255}}
			buf := make([]byte, 0, 64<<10)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := e.AppendTerm(buf, raw); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkEncodeLargeMap reports the time for each key of a Go map.
func BenchmarkEncodeLargeMap(b *testing.B) {
	const size = 100_000
	byString, byInt := make(map[string]int), make(map[int]int)
	for i := range size {
		byString["key"+strconv.Itoa(i)], byInt[i] = i, i
	}
	for _, m := range []any{byString, byInt} {
		b.Run(fmt.Sprintf("%T", m), func(b *testing.B) {
			for b.Loop() {
				if _, err := Marshal(m); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*size), "ns/key")
		})
	}
}
