package elixir

import (
	"math/big"
	"strings"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
)

// terms maps IEx's output to the term that it represents.
var terms = map[string]any{
	`{:ok, %{id: 7, name: "Ada"}}`: etf.Tuple{
		gen.Atom("ok"), etf.Map{{Key: gen.Atom("id"), Value: int64(7)}, {Key: gen.Atom("name"), Value: []byte("Ada")}},
	},
	`[nil, true, :a, :"b c", :ok?, Shop.Cart, :""]`: etf.List{
		gen.Atom("nil"), gen.Atom("true"), gen.Atom("a"), gen.Atom("b c"), gen.Atom("ok?"), gen.Atom("Elixir.Shop.Cart"),
		gen.Atom(""),
	},
	`{1, -2.5, 1.0e20, 100000000000000000000}`: etf.Tuple{
		int64(1), -2.5, 1e20, new(big.Int).Exp(big.NewInt(10), big.NewInt(20), nil),
	},
	`["é\n\"\\\#{x}\e", <<255, 0>>, ""]`: etf.List{[]byte("é\n\"\\#{x}\x1b"), []byte{255, 0}, []byte{}},
	`{~c"ab", [], [97, 300], [1 | :a]}`: etf.Tuple{
		etf.List{int64('a'), int64('b')}, etf.List{}, etf.List{int64(97), int64(300)},
		etf.ImproperList{Elems: []any{int64(1)}, Tail: gen.Atom("a")},
	},
	`[a: 1, "b c": [x: 2]]`: etf.List{
		etf.Tuple{gen.Atom("a"), int64(1)}, etf.Tuple{gen.Atom("b c"), etf.List{etf.Tuple{gen.Atom("x"), int64(2)}}},
	},
	`%{"a" => 1, :b => %{}}`: etf.Map{{Key: []byte("a"), Value: int64(1)}, {Key: gen.Atom("b"), Value: etf.Map{}}},
	`%Shop.Order{id: 7}`: etf.Map{
		{Key: gen.Atom("__struct__"), Value: gen.Atom("Elixir.Shop.Order")}, {Key: gen.Atom("id"), Value: int64(7)},
	},
}

func TestTermsRoundTripInElixirSyntax(t *testing.T) {
	for text, term := range terms {
		require.Equal(t, text, Format(term))
		parsed, err := Parse(text)
		require.NoError(t, err)
		require.Equal(t, term, parsed, text)
		require.True(t, Match(parsed, term))
		for end := range len(text) {
			if _, err := Parse(text[:end]); err == nil {
				require.Fail(t, "a part of a term was accepted", "%s", text[:end])
			}
		}
	}
}

// TestParse covers syntax that IEx accepts but doesn't print.
func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		" { 1 ,\n 2, } # two ":       "{1, 2}",
		"[1_000, 0xff, 0b11, 010]":   "[1000, 255, 3, 10]",
		"[?a | [1.5]]":               "[97, 1.5]",
		`{:a, b: 1}`:                 `{:a, [b: 1]}`,
		`:'a@db.test'`:               `:"a@db.test"`,
		`'ab'`:                       `~c"ab"`,
		`<<"é", 1>>`:                 `<<195, 169, 1>>`,
		`"\x41\u0042\u{43}\q"`:       `"ABCq"`,
		`%{:a => 1, "x" => 2}`:       `%{"x" => 2, :a => 1}`,
		`%{_: _}`:                    `%{_: _}`,
		`{_, :_}`:                    `{_, :_}`,
		`[{:a, 1}, {Shop, 2}]`:       `[{:a, 1}, {Shop, 2}]`,
		`:"Elixir.Shop"`:             `Shop`,
		`%{"a" => 1, "b": 2}`:        `%{"a" => 1, :b => 2}`,
		`:"go@127.0.0.1"`:            `:"go@127.0.0.1"`,
		`-0x10`:                      `-16`,
		`:go@host`:                   `:go@host`,
		`%{nil: 1, true => {false}}`: `%{nil: 1, true: {false}}`,
		`[Elixir.Shop]`:              `[Shop]`,
		`{~s(a "b"), ~S/\n/}`:        `{"a \"b\"", "\\n"}`,
		`[~w(a b)a, ~w[c d], ~c'e']`: `[[:a, :b], ["c", "d"], ~c"e"]`,
		`~D[2026-01-02]`:             `%Date{calendar: Calendar.ISO, day: 2, month: 1, year: 2026}`,
		`~T[10:20:30.5]`:             `%Time{calendar: Calendar.ISO, hour: 10, microsecond: {500000, 1}, minute: 20, second: 30}`,
		`~T[10:20:30,5]`:             `%Time{calendar: Calendar.ISO, hour: 10, microsecond: {500000, 1}, minute: 20, second: 30}`,
	} {
		term, err := Parse(text)
		require.NoError(t, err)
		require.Equal(t, want, Format(term), text)
	}
}

func TestHexEscapeIsOneByte(t *testing.T) {
	for text, want := range map[string]string{
		`"\x89PNG"`:                  `<<137, 80, 78, 71>>`,
		`"\xC3\xA9\u00E9"`:           `"éé"`,
		`{~s(\xFF), ~w(\xFF a)}`:     `{<<255>>, [<<255>>, "a"]}`,
		`['\xC3\xA9', ~c"\xC3\xA9"]`: `[[233], [233]]`,
		`["\xC3\xA9": :"\xC3\xA9"]`:  `[é: :é]`,

		// Elixir rejects these, because they aren't UTF-8.
		`['\xE9é', ~c"\xE9", ~w(\xE9)c]`: `[[233, 233], [233], [[233]]]`,
		`["\xE9": :"\xE9"]`:              `[é: :é]`,
		`~w(\xE9)a`:                      `[:é]`,
	} {
		got, err := Parse(text)
		require.NoError(t, err)
		expected, err := Parse(want)
		require.NoError(t, err)
		require.Equal(t, expected, got, text)
	}
}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		"":                             "unexpected end",
		"ok":                           `write :ok or "ok"`,
		"{1 2}":                        "want , or }",
		"1 2":                          "after the term",
		"%{a: 1, a: 2}":                "duplicate key :a",
		"%{a 1}":                       `write :a or "a"`,
		"%{1: 2}":                      "want => after the key 1",
		"#{a => 1}":                    "unexpected end",
		`"#{x}"`:                       "can't have",
		`"abc`:                         "no closing quote",
		"<<256>>":                      "not a byte",
		"<<:a>>":                       "want bytes",
		"[a: 1, 2]":                    "must come last",
		"[1 | 2, 3]":                   "want ]",
		"1.0e999":                      "out of range",
		"\xff":                         "UTF-8",
		`"\u{D800}"`:                   "not a character",
		"&":                            `unexpected "&"`,
		":":                            "want a name",
		"%a":                           "want {",
		strings.Repeat("[", 2000):      "levels of nesting",
		strings.Repeat("1", 20_000):    "digits",
		"~D[2026-02-30]":               "is not valid",
		"~r/a/":                        "~r is not supported",
		"~D(2026-01-02":                "no closing )",
		":" + strings.Repeat("a", 256): "255 characters",
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, want, "%.40s", text)
	}
}

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		want, got string
		match     bool
	}{
		{`{:ok, _}`, `{:ok, %{a: 1}}`, true},
		{`%{a: _, b: [_, 2]}`, `%{b: [1, 2], a: 1}`, true},
		{`%{a: _}`, `%{a: 1, b: 2}`, false},
		{`%{a: _}`, `%{b: 2}`, false},
		{`%{a: 1}`, `%{a: 1.0}`, false},
		{`{_}`, `{1, 2}`, false},
		{`[_]`, `{1}`, false},
		{`{_}`, `[1]`, false},
		{`%{}`, `[]`, false},
	} {
		want, err := Parse(c.want)
		require.NoError(t, err)
		got, err := Parse(c.got)
		require.NoError(t, err)
		require.Equal(t, c.match, Match(want, got), "%s, %s", c.want, c.got)
	}
}

func TestParseAcceptsEscapedInterpolationAfterAHash(t *testing.T) {
	term, err := Parse(`"#\#{a}"`)
	require.NoError(t, err)
	require.True(t, etf.Equal([]byte("##{a}"), term), Format(term))
}

// FuzzParse checks that a parsed term can be printed and parsed again.
func FuzzParse(f *testing.F) {
	for text := range terms {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		term, err := Parse(text)
		if err != nil {
			return
		}
		again, err := Parse(Format(term))
		require.NoError(t, err)
		require.True(t, etf.Equal(term, again), "%s, %s", Format(term), Format(again))
	})
}
