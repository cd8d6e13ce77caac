package etf

import (
	"bytes"
	"cmp"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// FormatElixir returns term on one line, as IEx would print it, with map keys sorted. Go values are printed as other
// nodes would receive them. Text longer than about limit bytes is truncated and ends in "...".
func FormatElixir(term any, limit int) string {
	p := elixirPrinter{output{max: max(limit, 0), comma: ", "}}
	p.term(term, maxElixirDepth)
	return truncate(string(p.buf), p.max)
}

// maxElixirDepth limits the levels of nesting that are printed.
const maxElixirDepth = 1000

// elixirPrinter formats terms in Elixir syntax.
type elixirPrinter struct{ output }

// head cuts b to slightly more than p.max bytes. The extra bytes ensure that p.full still detects the truncation.
func (p *elixirPrinter) head(b []byte) []byte {
	if len(b)-utf8.UTFMax > p.max {
		return b[:p.max+utf8.UTFMax]
	}
	return b
}

func (p *elixirPrinter) term(term any, depth int) {
	if depth == 0 || p.full() {
		p.text("...")
		return
	}
	switch v := term.(type) {
	case interface{ ElixirSyntax() string }: // such as a variable in a pattern
		p.text(v.ElixirSyntax())
	case Atom:
		p.atom(v)
	case int64:
		p.text(strconv.FormatInt(v, 10))
	case float64:
		p.text(strings.Replace(Format(v), "e+", "e", 1))
	case []byte:
		p.binary(v)
	case Tuple:
		p.all("{", v, "}", depth)
	case List:
		p.list(v, depth)
	case ImproperList:
		p.all("[", v.Elems, " | ", depth)
		p.term(v.Tail, depth-1)
		p.text("]")
	case Map:
		p.mapTerm(v, depth)
	case PID:
		p.text("#PID", Format(v))
	case Ref:
		p.text("#Reference", strings.TrimPrefix(Format(v), "#Ref"))
	case *big.Int, BitString, Port, Fun, Export, Record:
		p.text(FormatLimit(v, p.max))
	default:
		if converted, ok := p.termOrError(term); ok {
			p.term(converted, depth)
		}
	}
}

func (p *elixirPrinter) all(start string, terms []any, end string, depth int) {
	p.text(start)
	p.each(len(terms), func(i int) { p.term(terms[i], depth-1) })
	p.text(end)
}

// bareElixirAtom matches atoms that need no quotes.
var bareElixirAtom = regexp.MustCompile(`^[\pL_][\pL\pN_@]*[?!]?$`)

// elixirModule matches the names of modules.
var elixirModule = regexp.MustCompile(`^[A-Z]\w*(?:\.[A-Z]\w*)*$`)

func (p *elixirPrinter) atom(a Atom) {
	module, isModule := strings.CutPrefix(string(a), "Elixir.")
	switch {
	case a == "nil" || a == "true" || a == "false":
		p.text(string(a))
	case isModule && elixirModule.MatchString(module):
		p.text(module)
	default:
		p.text(":", elixirAtomName(a))
	}
}

// elixirAtomName returns the name of an atom, in quotes if it needs them.
func elixirAtomName(a Atom) string {
	if bareElixirAtom.MatchString(string(a)) {
		return string(a)
	}
	return quoteElixir(string(a))
}

func (p *elixirPrinter) list(l List, depth int) {
	if s, ok := charlist(l); ok {
		p.text("~c", quoteElixir(string(p.head(s))))
		return
	}
	if !isKeywordList(l) {
		p.all("[", l, "]", depth)
		return
	}
	p.text("[")
	p.each(len(l), func(i int) {
		pair := l[i].(Tuple)
		p.text(elixirAtomName(pair[0].(Atom)), ": ")
		p.term(pair[1], depth-1)
	})
	p.text("]")
}

// isKeywordList reports whether l is a list of pairs with atoms as keys.
func isKeywordList(l List) bool {
	return len(l) > 0 && !slices.ContainsFunc(l, func(v any) bool {
		pair, ok := v.(Tuple)
		return !ok || len(pair) != 2 || !isKeywordKey(pair[0])
	})
}

// isKeywordKey reports whether Elixir prints a pair with this key as key: value.
func isKeywordKey(key any) bool {
	a, ok := key.(Atom)
	return ok && !strings.HasPrefix(string(a), "Elixir.")
}

// printedPair is a pair with the text of its key.
type printedPair struct {
	Pair
	text string
}

// sorted returns the pairs of m, sorted by the text of their keys. Each key is printed only once, since reprinting keys
// that are nested maps would be slow.
func (p *elixirPrinter) sorted(m Map, depth int) []printedPair {
	pairs := make([]printedPair, len(m))
	for i, pair := range m {
		key := elixirPrinter{output{max: p.max, comma: p.comma}}
		key.term(pair.Key, depth-1)
		pairs[i] = printedPair{pair, string(key.buf)}
	}
	slices.SortStableFunc(pairs, func(a, b printedPair) int { return cmp.Compare(a.text, b.text) })
	return pairs
}

func (p *elixirPrinter) mapTerm(m Map, depth int) {
	pairs := p.sorted(m, depth)
	p.text("%")
	if name := m.module(); elixirModule.MatchString(strings.TrimPrefix(string(name), "Elixir.")) {
		p.atom(name)
		pairs = slices.DeleteFunc(pairs, func(pair printedPair) bool { return pair.Key == structKey })
	}
	allAtoms := !slices.ContainsFunc(pairs, func(pair printedPair) bool { return !isKeywordKey(pair.Key) })
	p.text("{")
	p.each(len(pairs), func(i int) {
		if allAtoms {
			p.text(elixirAtomName(pairs[i].Key.(Atom)), ": ")
		} else {
			p.text(pairs[i].text, " => ")
		}
		p.term(pairs[i].Value, depth-1)
	})
	p.text("}")
}

func (p *elixirPrinter) binary(b []byte) {
	if utf8.Valid(b) && !bytes.ContainsFunc(b, func(r rune) bool { return !isElixirPrintable(r) }) {
		p.text(quoteElixir(string(p.head(b))))
		return
	}
	p.text("<<")
	p.each(len(b), func(i int) { p.text(strconv.Itoa(int(b[i]))) })
	p.text(">>")
}

func isElixirPrintable(r rune) bool {
	hasEscape := r >= '\a' && r <= '\r'
	return hasEscape || r == escapeChar || unicode.IsPrint(r)
}

// charlist returns the characters of l if IEx would print it as a charlist.
func charlist(l List) ([]byte, bool) {
	var s []byte
	for _, v := range l {
		c, ok := v.(int64)
		isASCII := ok && c >= 0 && c <= '~'
		if !isASCII || !isElixirPrintable(rune(c)) {
			return nil, false
		}
		s = append(s, byte(c))
	}
	return s, len(s) > 0
}

// elixirEscapes has the escape sequences of control characters.
var elixirEscapes = [' ']string{
	'\a': `\a`, '\b': `\b`, '\t': `\t`, '\n': `\n`, '\v': `\v`, '\f': `\f`, '\r': `\r`, escapeChar: `\e`,
}

func quoteElixir(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for i, r := range s {
		switch {
		case r == '"', r == '\\', strings.HasPrefix(s[i:], "#{"):
			b.WriteByte('\\')
			b.WriteRune(r)
		case r < ' ' && elixirEscapes[r] != "":
			b.WriteString(elixirEscapes[r])
		case !unicode.IsPrint(r):
			fmt.Fprintf(&b, `\u{%X}`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('"')
	return b.String()
}
