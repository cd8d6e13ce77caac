package processes

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"regexp"
	"strings"

	"ergo.services/ergo/gen"
	"github.com/spf13/pflag"

	"gonode/etf"
	"gonode/internal/cli"
	"gonode/internal/cli/output"
	"gonode/internal/format/elixir"
	"gonode/internal/format/termjson"
	"gonode/internal/util/input"
)

// maxTermText is the maximum size of a term's source text, in bytes.
const maxTermText = 64 << 20

// termFlags are the flags of commands that read and print terms.
type termFlags struct {
	input   string
	form    string
	strings bool
}

func (f *termFlags) add(fs *pflag.FlagSet, takesTerms bool) {
	if takesTerms {
		cli.AddChoice(fs, &f.input, cli.Flag{
			Name:    "input",
			Short:   "i",
			Default: "erl",
			Help:    "syntax of the terms on the command line",
		}, "erl", "json")
	}
	cli.AddChoice(fs, &f.form, cli.Flag{
		Name:    "json-form",
		Default: "plain",
		Help:    "how -o json prints terms: plain, or exact, which -i json can read back",
	}, "plain", "exact")
	cli.AddBool(fs, &f.strings, "strings", "", "print lists of characters as strings with -o json")
}

// elixirOnly matches syntax that only Elixir has: :atom, key: 1, ~D[...], %{ and Shop.Jobs.
var elixirOnly = regexp.MustCompile(`(?:^|[\s\[({,|])(?::["\pL_]|["\w?!]+:\s|~[a-zA-Z]+\W|%[A-Z{]|[A-Z]\w*\.[A-Z])`)

// elixirEscape matches the escape sequences \u and \a, which Erlang reads as plain letters.
var elixirEscape = regexp.MustCompile(`(?:^|[^\\])(?:\\\\)*\\[ua]`)

// parse parses text as a term to pass to fun. It tries Erlang syntax first, and falls back to Elixir syntax if text or fun
// looks like Elixir. The "what" argument names the term in error messages.
func (f *termFlags) parse(what string, fun function, text string) (any, error) {
	return f.parseWith(elixir.Parse, what, fun, text)
}

// parseWith is like parse, with the given parser for Elixir syntax.
func (f *termFlags) parseWith(parseElixir func(string) (any, error), what string, fun function, text string) (any, error) {
	term, err := f.parseAnySyntax(parseElixir, fun, text)
	if err != nil {
		return nil, cli.Usagef("%s is not a valid term: %w", what, err)
	}
	return term, nil
}

func (f *termFlags) parseAnySyntax(parseElixir func(string) (any, error), fun function, text string) (any, error) {
	if f.input == "json" {
		return termjson.Parse([]byte(text))
	}
	if fun.elixir && elixirEscape.MatchString(text) {
		return parseElixir(text)
	}
	term, err := etf.ParseText(f.quoted(fun, text))
	if err == nil {
		return term, nil
	}
	if fun.elixir || elixirOnly.MatchString(text) {
		return parseElixir(text)
	}
	return nil, err
}

// list parses the arguments of a function. An empty string means no arguments.
func (f *termFlags) list(fun function, text string) ([]any, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return nil, nil
	}
	parseElixir := elixir.Parse
	if fun.isInElixir() {
		parseElixir = elixir.ParseArguments
	}
	term, err := f.parseWith(parseElixir, "ARGS", fun, text)
	if err != nil {
		return nil, err
	}
	list, ok := term.(etf.List)
	if !ok || strings.HasPrefix(text, `"`) { // reject strings too, although Erlang parses them as lists
		return nil, cli.WithHint(cli.Usagef("ARGS is not a list"), "write the arguments as a list, such as '[1, foo, <<\"text\">>]'")
	}
	return list, nil
}

// readText returns text, or standard input if text is "-".
func readText(a *cli.App, text string) (string, error) {
	if text != "-" {
		return text, nil
	}
	data, err := input.Read(a.Stdin, maxTermText)
	if err == nil {
		text, err = input.Decode(data)
	}
	if err == nil && strings.TrimSpace(text) == "" {
		err = errors.New("the input is empty")
	}
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return "", fmt.Errorf("read standard input: %w", err)
	} else if err != nil {
		return "", cli.Usagef("standard input: %w", err)
	}
	return text, nil
}

func (f *termFlags) json(term any) json.RawMessage {
	return termjson.Encoder{Exact: f.form == "exact", Strings: f.strings}.Append(nil, term)
}

// writeTerm prints a term as text or in Erlang syntax. With -o name, it prints each element of a list on its own line.
// For other formats, it prints nothing and returns false.
func writeTerm(p output.Printer, term any, inElixir bool) (bool, error) {
	text := ""
	switch {
	case p.Text() && inElixir:
		text = etf.FormatElixir(term, math.MaxInt32) + "\n"
	case p.Text():
		text = etf.Format(term) + "\n"
	case p.Format == output.Erl:
		text = etf.Format(term) + ".\n"
	case p.Format == output.Name:
		text = names(term)
	default:
		return false, nil
	}
	return true, output.Write(p.W, text)
}

// names formats each element of a list on its own line, without quotes. Any other term is treated as a single element.
func names(term any) string {
	list, ok := term.(etf.List)
	if !ok || isString(term) {
		list = etf.List{term}
	}
	var b strings.Builder
	for _, elem := range list {
		b.WriteString(unquoted(elem) + "\n")
	}
	return b.String()
}

func unquoted(term any) string {
	switch t := term.(type) {
	case gen.Atom:
		return string(t)
	case []byte:
		if text, ok := etf.Text(t); ok {
			return text
		}
	}
	if isString(term) {
		text, _ := etf.Text(term)
		return text
	}
	return etf.Format(term)
}

// isString reports whether term is a list that Erlang prints as a string.
func isString(term any) bool {
	_, ok := term.(etf.List)
	return ok && strings.HasPrefix(etf.Format(term), `"`)
}
