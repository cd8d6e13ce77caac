package processes

import (
	"strings"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/cli"
)

func TestParseFunction(t *testing.T) {
	for given, want := range map[string]string{
		"lists seq [1,2]":            "lists seq [1,2]",
		"erlang nodes":               "erlang nodes",
		`string uppercase ["a"]`:     `string uppercase ["a"]`,
		`String.upcase ["a"]`:        `Elixir.String upcase [<<"a"/utf8>>]`,
		`Elixir.String upcase ["a"]`: `Elixir.String upcase ["a"]`,
		"Elixir.MyApp.Users.all":     "Elixir.MyApp.Users all",
		":lists.sum [[1]]":           "lists sum [[1]]",
		`A.f [<<"a">>,'"',"\"b"]`:    `Elixir.A f [<<"a">>,'"',<<"\"b"/utf8>>]`,
		"erlang":                     "no FUNCTION given",
		"lists:seq [1]":              "lists seq [1]",
		":lists seq [1]":             "lists seq [1]",
		"lists:seq(1,10)":            "lists seq [1,10]",
		"Enum.count([])":             "Elixir.Enum count [[]]",
		"erlang. x y z":              `unexpected argument "z"`,
		"String.upcase [] []":        `unexpected argument "[]"`,
	} {
		f, args, err := parseFunction(strings.Fields(given))
		args = (&termFlags{input: "erl"}).quoted(f, args)
		got := strings.TrimSpace(f.module + " " + f.name + " " + args)
		if err != nil {
			got = err.Error()
		}
		require.Equal(t, want, got, given)
	}
}

// TestParseArguments covers the ways in which argument lists are written in files and on command lines.
func TestParseArguments(t *testing.T) {
	elixir := function{"Elixir.String", "upcase", true}
	for _, tt := range []struct {
		fun         function
		input, text string
		want        any
	}{
		{elixir, "erl", "\ufeff[\"a\"]\r\n", []any{[]byte("a")}},
		{elixir, "erl", `["caf\u00e9", "\u{1F600}\a"]`, []any{[]byte("café"), []byte("😀\a")}},
		{elixir, "erl", `[ok, "\\user\x{e9}"]`, []any{gen.Atom("ok"), []byte(`\useré`)}},
		{elixir, "erl", `["\x89PNG", "é\xff\xFF\\x89"]`, []any{[]byte("\x89PNG"), []byte("é\xff\xff\\x89")}},
		{elixir, "erl", `['a', "\x89", <<"\x89">>]`, []any{gen.Atom("a"), []byte{0x89}, []byte{0x89}}},
		{elixir, "erl", `[:a, "\x89"]`, []any{gen.Atom("a"), []byte{0x89}}},
		{elixir, "erl", `["a", trim: true]`, []any{[]byte("a"), etf.List{etf.Tuple{gen.Atom("trim"), gen.Atom("true")}}}},
		{elixir, "erl", `[[a: 1]]`, []any{etf.List{etf.Tuple{gen.Atom("a"), int64(1)}}}},
		{elixir, "json", `["a"]`, []any{[]byte("a")}},
		{function{}, "erl", "[1, % one\r\n 2].\r\n", []any{int64(1), int64(2)}},
		{function{}, "erl", "[Shop.Jobs, a: 1]", []any{gen.Atom("Elixir.Shop.Jobs"), etf.Tuple{gen.Atom("a"), int64(1)}}},
		{function{}, "erl", "[:a, 'b c', \"d\"]", []any{gen.Atom("a"), etf.List{int64('b'), int64(' '), int64('c')}, []byte("d")}},
		{function{}, "erl", "[Shop]", "ARGS is not a valid term: etf: syntax error at byte 1: Shop is a variable; write 'Shop' for an atom, 'Elixir.Shop' for an Elixir module"},
		{elixir, "erl", "[Shop]", []any{gen.Atom("Elixir.Shop")}},
		{function{}, "erl", `"abc"`, "ARGS is not a list"},
		{function{}, "json", `"abc"`, "ARGS is not a list"},
		{function{}, "erl", "[\n %{id: 1}\n]", []any{etf.Map{{Key: gen.Atom("id"), Value: int64(1)}}}},
	} {
		f := termFlags{input: tt.input}
		text, err := readText(&cli.App{Stdin: strings.NewReader(tt.text)}, "-")
		require.NoError(t, err)
		args, err := f.list(tt.fun, text)
		if err != nil {
			require.EqualError(t, err, tt.want.(string))
			continue
		}
		require.Equal(t, tt.want, args, tt.text)
	}
}

func TestReadTextRejectsInvalidStdin(t *testing.T) {
	_, err := readText(&cli.App{Stdin: strings.NewReader(" \n")}, "-")
	require.EqualError(t, err, "standard input: the input is empty")
	_, err = readText(&cli.App{Stdin: strings.NewReader("[\n\"\xfc\"]")}, "-")
	require.EqualError(t, err, "standard input: line 2: the text is not UTF-8: save the file as UTF-8")
}
