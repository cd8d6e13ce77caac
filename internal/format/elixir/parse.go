package elixir

import (
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/util/lazy"
)

// MaxDepth limits how deeply terms may be nested.
const MaxDepth = 1000

// maxDigits is the maximum number of digits in a number.
const maxDigits = 10_000

// Parse parses a term such as {:ok, %{id: 7}}. Only literals are allowed: no variables, calls or operators. The wildcard _
// is parsed as [Any].
func Parse(text string) (term any, err error) { return parseWith(text, (*parser).term) }

// ParseArguments is like Parse for a list of arguments. As in a call, pairs such as a: 1 at its end are one keyword list.
func ParseArguments(text string) (term any, err error) {
	return parseWith(text, func(p *parser) any {
		if !p.skip("[") {
			return p.term()
		}
		return listOf(nestPairs(p.elements("]")))
	})
}

// parseWith parses all of text with read.
func parseWith(text string, read func(*parser) any) (term any, err error) {
	p := &parser{text: text}
	defer func() {
		switch failure := recover().(type) {
		case nil:
		case syntaxError:
			term = nil
			err = fmt.Errorf("%s in %s", string(failure), strconv.Quote(text))
		default:
			panic(failure)
		}
	}()
	if !utf8.ValidString(text) {
		p.fail("invalid UTF-8")
	}
	term = read(p)
	p.space()
	if p.at < len(p.text) {
		p.fail("unexpected %.20q after the term", p.text[p.at:])
	}
	return term, nil
}

// parser is a recursive descent parser. Its methods panic with a syntaxError.
type parser struct {
	text  string
	at    int
	depth int
}

type syntaxError string

func (p *parser) fail(format string, args ...any) {
	panic(syntaxError(fmt.Sprintf(format, args...)))
}

// Number and Word match a number and a name at the start of a text.
var (
	Number = lazy.Regexp(`^-?(?:0x[0-9a-fA-F]+|0b[01]+|0o[0-7]+|[0-9]+(?:_[0-9]+)*(?:\.[0-9]+(?:_[0-9]+)*(?:[eE][-+]?[0-9]+)?)?)`)
	Word   = lazy.Regexp(`^[\pL_][\pL\pN_@]*[?!]?`)
)

var (
	blank  = lazy.Regexp(`^(?:\s|#.*)*`)
	alias  = lazy.Regexp(`^[A-Z]\w*(?:\.[A-Z]\w*)*`)
	key    = lazy.Regexp(`^(?:([\pL_][\pL\pN_@]*[?!]?)|"((?:[^"\\]|\\.)*)"):(?:\s|$)`)
	quoted = lazy.Regexp(`(?s)^(?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')`)
)

func (p *parser) space() { p.match(blank()) }

// match consumes and returns the text that r matches at the current position. It returns "" if there is no match.
func (p *parser) match(r *regexp.Regexp) string {
	found := r.FindString(p.text[p.at:])
	p.at += len(found)
	return found
}

// skip consumes white space and then token. It returns false if something else comes next.
func (p *parser) skip(token string) bool {
	p.space()
	if !strings.HasPrefix(p.text[p.at:], token) {
		return false
	}
	p.at += len(token)
	return true
}

func (p *parser) term() any {
	p.depth++
	if p.depth > MaxDepth {
		p.fail("more than %d levels of nesting", MaxDepth)
	}
	defer func() { p.depth-- }()
	switch {
	case p.skip("{"):
		return etf.Tuple(nestPairs(p.elements("}")))
	case p.skip("["):
		elems, pairs := p.elements("]")
		return listOf(append(elems, pairs...))
	case p.skip("<<"):
		return p.binary()
	case p.skip("%"):
		return p.mapTerm()
	case p.skip("?"):
		return p.character()
	case p.skip(":"):
		return p.atom()
	}
	rest := p.text[p.at:]
	switch {
	case rest == "":
		p.fail("unexpected end")
	case rest[0] == '~':
		return p.sigil()
	case rest[0] == '"':
		return []byte(p.string())
	case rest[0] == '\'':
		return characters(p.string())
	case Number().MatchString(rest):
		return p.number()
	}
	if name := p.match(alias()); name != "" {
		return gen.Atom("Elixir." + strings.TrimPrefix(name, "Elixir."))
	}
	switch name := p.match(Word()); name {
	case "_":
		return Any{}
	case "nil", "true", "false":
		return gen.Atom(name)
	case "":
		p.fail("unexpected %.20q", rest)
	default:
		p.fail("%s is not a term: write :%[1]s or \"%[1]s\"", name)
	}
	return nil
}

// character reads the character that follows a ?.
func (p *parser) character() int64 {
	r, size := utf8.DecodeRuneInString(p.text[p.at:])
	if size == 0 || r == '\\' {
		p.fail("want a character after ?")
	}
	p.at += size
	return int64(r)
}

func characters(s string) etf.List {
	l := etf.List{}
	for _, r := range asUnicode(s) {
		l = append(l, int64(r))
	}
	return l
}

// asUnicode returns the text of an atom or a charlist. A byte that isn't valid UTF-8, such as \xE9, is read as Latin-1.
func asUnicode(s string) string {
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if size == 1 {
			r = rune(s[0])
		}
		b.WriteRune(r)
		s = s[size:]
	}
	return b.String()
}

// more reports whether a container has another element. It consumes the separating comma and the closing bracket, if present.
func (p *parser) more(end string, first bool) bool {
	if p.skip(end) {
		return false
	}
	if !first && !p.skip(",") {
		p.fail("want , or %s before %.20q", end, p.text[p.at:])
	}
	return first || !p.skip(end) // there may be a comma after the last element
}

// elements reads the elements of a tuple or list. It returns trailing pairs such as a: 1 separately.
func (p *parser) elements(end string) (all []any, pairs etf.List) {
	all = []any{}
	for first := true; p.more(end, first); first = false {
		if k, ok := p.key(); ok {
			pairs = append(pairs, etf.Tuple{k, p.term()})
		} else if len(pairs) > 0 {
			p.fail("pairs such as a: 1 must come last")
		} else {
			all = append(all, p.term())
		}
		if end == "]" && p.skip("|") {
			all = append(all, tail{p.term()})
			if !p.skip("]") {
				p.fail("want ] after the tail of the list")
			}
			return all, nil
		}
	}
	return all, pairs
}

// nestPairs adds the pairs, if there are any, as one keyword list.
func nestPairs(elems []any, pairs etf.List) []any {
	if len(pairs) == 0 {
		return elems
	}
	return append(elems, pairs)
}

// tail wraps the term that follows the | in a list such as [a | b].
type tail struct{ term any }

// listOf returns the list with these elements, of which the last may be a tail.
func listOf(elems []any) any {
	last := len(elems) - 1
	if last < 0 {
		return etf.List{}
	}
	t, ok := elems[last].(tail)
	if !ok {
		return etf.List(elems)
	}
	if more, ok := t.term.(etf.List); ok {
		return etf.List(append(elems[:last], more...))
	}
	return etf.ImproperList{Elems: elems[:last], Tail: t.term}
}

// key reads a keyword key, such as the "a:" in [a: 1].
func (p *parser) key() (gen.Atom, bool) {
	p.space()
	m := key().FindStringSubmatch(p.text[p.at:])
	if m == nil {
		return "", false
	}
	p.at += strings.LastIndex(m[0], ":") + 1
	if m[1] != "" {
		return gen.Atom(m[1]), true
	}
	return gen.Atom(asUnicode(p.unescape(m[2]))), true
}

// mapTerm reads a map or struct. The leading % has already been consumed.
func (p *parser) mapTerm() any {
	m := etf.Map{}
	if name := p.match(alias()); name != "" {
		m = append(m, etf.Pair{Key: gen.Atom("__struct__"), Value: gen.Atom("Elixir." + name)})
	}
	if !strings.HasPrefix(p.text[p.at:], "{") {
		p.fail("want { after %%")
	}
	p.at++
	seen := map[etf.Key]bool{}
	for first := true; p.more("}", first); first = false {
		key := p.mapKey()
		value := p.term()
		if seen[etf.KeyOf(key)] {
			p.fail("duplicate key %s", Format(key))
		}
		seen[etf.KeyOf(key)] = true
		m = append(m, etf.Pair{Key: key, Value: value})
	}
	return m
}

// mapKey reads a key with its separator, such as "a:" or "1 =>".
func (p *parser) mapKey() any {
	if key, ok := p.key(); ok {
		return key
	}
	key := p.term()
	if !p.skip("=>") {
		p.fail("want => after the key %s", Format(key))
	}
	return key
}

// binary reads bytes and strings, as in <<1, 2, "text">>.
func (p *parser) binary() any {
	b := []byte{}
	for first := true; p.more(">>", first); first = false {
		switch v := p.term().(type) {
		case []byte:
			b = append(b, v...)
		case int64:
			if v < 0 || v > 255 {
				p.fail("%d is not a byte", v)
			}
			b = append(b, byte(v))
		default:
			p.fail("want bytes and strings in a binary")
		}
	}
	return b
}

func (p *parser) atom() gen.Atom {
	name := p.match(Word())
	if name == "" {
		if rest := p.text[p.at:]; !strings.HasPrefix(rest, `"`) && !strings.HasPrefix(rest, "'") {
			p.fail("want a name after :")
		}
		name = asUnicode(p.string())
	}
	if utf8.RuneCountInString(name) > 255 {
		p.fail("an atom has at most 255 characters")
	}
	return gen.Atom(name)
}

func (p *parser) number() any {
	text := strings.ReplaceAll(p.match(Number()), "_", "")
	if len(text) > maxDigits {
		p.fail("a number has more than %d digits", maxDigits)
	}
	if n, ok := new(big.Int).SetString(text, 10); ok { // comes first, because Go would read 010 as octal, unlike Elixir
		return integer(n)
	}
	if n, ok := new(big.Int).SetString(text, 0); ok { // a number with a prefix, such as 0x1F
		return integer(n)
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		p.fail("%s is out of range", text)
	}
	return f
}

func integer(n *big.Int) any {
	if n.IsInt64() {
		return n.Int64()
	}
	return n
}

// string reads a quoted string.
func (p *parser) string() string {
	text := p.match(quoted())
	if text == "" {
		p.fail("no closing quote after %.20q", p.text[p.at:])
	}
	return p.unescape(text[1 : len(text)-1])
}

var escape = lazy.Regexp(`(?s)\\(?:x([0-9a-fA-F]{1,2})|u([0-9a-fA-F]{4})|u\{([0-9a-fA-F]{1,6})\}|.)`)

// unescape replaces escape sequences.
func (p *parser) unescape(text string) string {
	if strings.Contains(strings.ReplaceAll(text, `\#`, " "), "#{") {
		p.fail("a string can't have #{...} here")
	}
	return escape().ReplaceAllStringFunc(text, func(s string) string {
		m := escape().FindStringSubmatch(s)
		if hex := m[1] + m[2] + m[3]; hex != "" {
			code, _ := strconv.ParseUint(hex, 16, 32)
			if m[1] != "" { // \x is a byte, whereas \u is a character
				return string([]byte{byte(code)})
			}
			if !utf8.ValidRune(rune(code)) {
				p.fail("%s is not a character", s)
			}
			return string(rune(code))
		}
		if replacement, ok := escapes[s[1]]; ok {
			return replacement
		}
		return s[1:]
	})
}

// escapes maps the characters that have a special meaning after a backslash to what they stand for.
var escapes = map[byte]string{
	'0': "\x00", 'a': "\a", 'b': "\b", 'd': "\x7f", 'e': "\x1b", 'f': "\f", 'n': "\n", 'r': "\r", 's': " ", 't': "\t", 'v': "\v",
}
