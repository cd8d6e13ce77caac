package etf

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// SyntaxError reports that text is not a valid term.
type SyntaxError struct {
	Offset int // byte offset of the error
	Line   int // line number, starting at 1
	What   string
}

// Error implements error.
func (e *SyntaxError) Error() string {
	place := fmt.Sprintf("at byte %d", e.Offset)
	if e.Line > 1 {
		place = fmt.Sprintf("in line %d", e.Line)
	}
	return "etf: syntax error " + place + ": " + e.What
}

// ParseText parses a term in Erlang syntax, such as {ok, [1, 2.5, <<"x">>, #{a => 'B c'}]}. Comments and a trailing
// period are allowed. As in Erlang, "text" is a List of code points. Pids and other types without a literal syntax
// cannot be parsed. Errors are of type *SyntaxError.
func ParseText(s string) (term any, err error) {
	p := parser{text: s}
	defer func() {
		switch failure := recover().(type) {
		case nil:
		case *SyntaxError: // from fail
			term, err = nil, failure
		default:
			panic(failure)
		}
	}()
	if !utf8.ValidString(s) {
		p.fail("the text is not valid UTF-8")
	}
	p.next()
	term = p.term()
	p.skip(".")
	if p.token != "" {
		p.fail("unexpected %q after the term", p.token)
	}
	return term, nil
}

var (
	blank = regexp.MustCompile(`^(?:[\s\v]|%.*)*`)
	token = regexp.MustCompile(`(?s)^(?:` +
		`~[BS]"[^"]*"|(?:~[bs]?)?"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|` + // sigil of OTP 27, string, quoted atom
		`\$(?:\\(?:x\{[^}]*\}|x..|[0-7]{1,3}|.)|[^\\])|` + // character
		`[0-9]+(?:_[0-9]+)*(?:#[0-9A-Za-z]+(?:_[0-9A-Za-z]+)*|\.[0-9]+(?:_[0-9]+)*(?:[eE][-+]?[0-9]+)?)?|` +
		`[\w@À-ÖØ-öø-ÿ]+|` + // atom, variable, reserved word
		`<<|>>|=>|.)`)
)

// elixirMap matches an Elixir map such as %{a: 1}, whose % would start a comment in Erlang.
var elixirMap = regexp.MustCompile(`(?m)^[^%\n]*(%(?:[A-Z][\w.]*)?\{\s*(?:\}|\w+[?!]?: |"[^"\n]*": |(?:"[^"\n]*"|:?\w+)\s*=>))`)

// parser is a recursive descent parser. Its methods panic with a *SyntaxError.
type parser struct {
	text  string
	at    int    // offset of token
	token string // the next token; empty at the end
	depth int    // nesting depth of the current term
}

// next moves on to the next token.
func (p *parser) next() {
	p.at += len(p.token)
	space := blank.FindString(p.text[p.at:])
	if m := elixirMap.FindStringSubmatchIndex(space); m != nil {
		p.at += m[2]
		p.fail("%%{ begins a comment in Erlang; write a map as #{key => value}")
	}
	p.at += len(space)
	p.token = quotedToken(p.text[p.at:])
	if p.token == "" {
		p.token = token.FindString(p.text[p.at:])
	}
}

// quotedToken returns the string or quoted atom at the beginning of s, or "". The token regexp would also find it, but
// is slow for long strings.
func quotedToken(s string) string {
	if !strings.HasPrefix(s, `"`) && !strings.HasPrefix(s, "'") {
		return ""
	}
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case s[0]:
			return s[:i+1]
		}
	}
	return ""
}

// fail reports an error at the current token.
func (p *parser) fail(format string, args ...any) {
	panic(&SyntaxError{Offset: p.at, Line: 1 + strings.Count(p.text[:p.at], "\n"), What: fmt.Sprintf(format, args...)})
}

// skip consumes the next token if it equals token, and reports whether it did.
func (p *parser) skip(token string) bool {
	if p.token != token {
		return false
	}
	p.next()
	return true
}

// expect consumes a required token. The what argument describes the allowed tokens for the error message.
func (p *parser) expect(token, what string) {
	if !p.skip(token) {
		p.unexpected(what)
	}
}

func (p *parser) unexpected(want string) {
	if p.token == "" {
		p.fail("unexpected end, expected %s", want)
	}
	p.fail("unexpected %.40q, expected %s", p.token, want)
}

// first returns the first byte of the next token, or 0 at the end.
func (p *parser) first() byte {
	if p.token == "" {
		return 0
	}
	return p.token[0]
}

func (p *parser) term() any {
	p.depth++
	if p.depth > maxDepth {
		p.fail("more than %d levels of nesting", maxDepth)
	}
	defer func() { p.depth-- }()
	switch c := p.first(); {
	case p.skip("{"):
		return p.tuple()
	case p.skip("["):
		return p.list()
	case p.skip("<<"):
		return p.binary()
	case p.skip("fun"):
		return p.export()
	case c == '#':
		return p.mapTerm()
	case c == '"':
		return characters(p.quoted())
	case c == '~' && len(p.token) > 1:
		return p.sigil()
	case c == '-', c == '+', c == '$', c >= '0' && c <= '9':
		return p.number()
	}
	name := p.atom()
	if isCall.MatchString(p.text[p.at:]) {
		p.fail("function calls are not evaluated here; write its result instead of %s:...", string(name))
	}
	return name
}

var isCall = regexp.MustCompile(`^:[\w']`)

func characters(chars []rune) List {
	l := make(List, len(chars))
	for i, r := range chars {
		l[i] = int64(r)
	}
	return l
}

// sigil reads a sigil: ~"text" and ~b"text" are UTF-8 binaries, and ~s"text" is a charlist. In ~B and ~S, a backslash
// is an ordinary character.
func (p *parser) sigil() any {
	kind, text, _ := strings.Cut(p.token[1:], `"`)
	text = text[:len(text)-1]
	chars := []rune(text)
	if kind == "" || kind == "b" || kind == "s" {
		chars = p.chars(text)
	}
	p.next()
	if strings.EqualFold(kind, "s") {
		return characters(chars)
	}
	return []byte(string(chars))
}

// more reports whether a container has another element, and skips the comma before it. end is the container's closing token.
func (p *parser) more(end string, first bool) bool {
	if p.skip(end) {
		return false
	}
	if !first {
		p.expect(",", ", or "+end)
	}
	return true
}

func (p *parser) tuple() any {
	t := Tuple{}
	for p.more("}", len(t) == 0) {
		t = append(t, p.term())
	}
	return t
}

func (p *parser) list() any {
	l := List{}
	for p.more("]", len(l) == 0) {
		l = append(l, p.term())
		if p.skip("|") {
			tail := p.term()
			p.expect("]", "]")
			switch tail := tail.(type) {
			case List:
				return append(l, tail...)
			case ImproperList:
				return ImproperList{append(l, tail.Elems...), tail.Tail}
			}
			return ImproperList{l, tail}
		}
	}
	return l
}

func (p *parser) mapTerm() any {
	start := p.at
	p.next()
	if !p.skip("{") {
		p.at = start
		p.fail("ports, references, funs and records have no literal syntax")
	}
	m := Map{}
	for p.more("}", len(m) == 0) {
		key := p.term()
		p.expect("=>", "=>")
		m = append(m, Pair{key, p.term()})
	}
	if i := duplicateKey(m); i >= 0 {
		p.at = start
		p.fail("duplicate key %s", FormatLimit(m[i].Key, 64))
	}
	return m
}

func (p *parser) atom() Atom {
	word := p.token
	c, _ := utf8.DecodeRuneInString(word)
	switch {
	case c == '\'':
		word = string(p.quoted())
	case word == "<":
		p.fail("pids have no literal syntax")
	case startsVariable(c):
		p.fail("%s is a variable; write '%s' for an atom, 'Elixir.%s' for an Elixir module", word, word, word)
	case !bareAtom.MatchString(word):
		p.unexpected("a term")
	case isReserved(word) && word != "maybe" && word != "else": // these two are reserved only with the maybe feature
		p.fail("%s is a reserved word; write '%s' for an atom", word, word)
	default:
		p.next()
	}
	if utf8.RuneCountInString(word) > maxAtomChars {
		p.fail("an atom has at most %d characters", maxAtomChars)
	}
	return Atom(strings.Clone(word)) // clone, so that the atom doesn't keep the whole input alive
}

// startsVariable reports whether c is an underscore or an uppercase letter of Latin-1.
func startsVariable(c rune) bool { return c == '_' || c <= unicode.MaxLatin1 && unicode.IsUpper(c) }

// export reads Module:Function/Arity.
func (p *parser) export() any {
	module := p.atom()
	p.expect(":", ":")
	function := p.atom()
	p.expect("/", "/")
	return Export{module, function, p.upTo(math.MaxUint8, "the arity must be 0 to %d")}
}

// upTo reads an integer from 0 to limit. format is the message for any other number, and has a verb for the limit.
func (p *parser) upTo(limit int64, format string) int {
	start := p.at
	n, ok := p.number().(int64)
	if !ok || n < 0 || n > limit {
		p.at = start
		p.fail(format, limit)
	}
	return int(n)
}

// maxNumber is the maximum number of characters in a number. Longer ones would take too long to convert.
const maxNumber = 100_000

// number reads an integer, a float or a character such as $a. There may be a sign before it.
func (p *parser) number() any {
	sign := ""
	if p.token == "-" || p.token == "+" {
		sign = p.token
		p.next()
	}
	text := p.token
	if strings.HasPrefix(text, "$") && len(text) > 1 {
		text = strconv.Itoa(int(p.chars(text[1:])[0]))
	}
	if len(text) > maxNumber {
		p.fail("the number has more than %d digits", maxNumber)
	}
	base, text := p.cutBase(strings.ReplaceAll(text, "_", ""))
	if n, ok := new(big.Int).SetString(sign+text, base); ok {
		p.next()
		if n.IsInt64() {
			return n.Int64()
		}
		return n
	}
	if !strings.Contains(text, ".") || len(text) == 1 {
		p.unexpected("a number")
	}
	f, err := strconv.ParseFloat(sign+text, 64)
	if err != nil {
		p.fail("the float is too large")
	}
	p.next()
	return f
}

// cutBase splits a number such as 16#ff. The default base is 10.
func (p *parser) cutBase(number string) (base int, digits string) {
	prefix, digits, ok := strings.Cut(number, "#")
	if !ok {
		return 10, number
	}
	base, _ = strconv.Atoi(prefix)
	if base < 2 || base > 36 {
		p.fail("the base of a number must be 2 to 36")
	}
	return base, digits
}

// quoted reads a quoted atom or a string. Adjacent string literals are concatenated.
func (p *parser) quoted() []rune {
	var chars []rune
	for {
		if len(p.token) < 2 {
			p.fail("no closing %s", p.token)
		}
		isString := p.token[0] == '"'
		chars = append(chars, p.chars(p.token[1:len(p.token)-1])...)
		p.next()
		if !isString || p.first() != '"' {
			return chars
		}
	}
}

// escapes maps the letter after a backslash to the character that it stands for.
var escapes = map[rune]rune{
	'b': '\b', 'd': 0x7f, 'e': escapeChar, 'f': '\f', 'n': '\n', 'r': '\r', 's': ' ', 't': '\t', 'v': '\v',
}

var escape = regexp.MustCompile(`(?s)^\\(?:x\{([^}]*)\}|x(..)|([0-7]{1,3})|(.))`)

// chars returns the characters in s, with escape sequences decoded.
func (p *parser) chars(s string) []rune {
	chars := make([]rune, 0, len(s))
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		if r == '\\' {
			m := escape.FindStringSubmatch(s)
			n = len(m[0])
			r = p.escaped(m[1]+m[2], m[3], m[4])
		}
		chars = append(chars, r)
		s = s[n:]
	}
	return chars
}

// escaped decodes an escape sequence. The arguments are its hex digits, its octal digits, or the character after the backslash.
func (p *parser) escaped(hex, octal, char string) rune {
	if char != "" && char != "x" {
		r, _ := utf8.DecodeRuneInString(char)
		if special, ok := escapes[r]; ok {
			return special
		}
		return r
	}
	code, err := strconv.ParseUint(hex, 16, 31)
	if octal != "" {
		code, err = strconv.ParseUint(octal, 8, 31)
	}
	if err != nil || !utf8.ValidRune(rune(code)) {
		p.fail("an escape sequence is not a character")
	}
	return rune(code)
}
