package etf

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Format returns term in Erlang syntax on one line, like io:format("~0tp"). [ParseText] can parse the result, except
// for these types, which have no literal syntax in Erlang:
//
//	<node.id.serial>            PID
//	#Ref<node.3.2.1>            Ref
//	#Port<node.5>               Port
//	#Fun<module.index.uniq>     Fun
//	#module:name{field = v}     Record
//
// Other Go values are printed as [Marshal] encodes them. If that fails, the text contains #Error<...>.
func Format(term any) string { return FormatLimit(term, math.MaxInt) }

// FormatLimit is like [Format], but truncates the text to about limit bytes and appends "...". Use it for logging.
func FormatLimit(term any, limit int) string {
	p := printer{output{max: max(limit, 0), comma: ","}}
	p.term(term, maxDepth)
	return truncate(string(p.buf), p.max)
}

// String returns the term in Erlang syntax; see [Format].
func (t Tuple) String() string        { return Format(t) }
func (l List) String() string         { return Format(l) }
func (l ImproperList) String() string { return Format(l) }
func (m Map) String() string          { return Format(m) }
func (b BitString) String() string    { return Format(b) }
func (p Port) String() string         { return Format(p) }
func (f Fun) String() string          { return Format(f) }
func (x Export) String() string       { return Format(x) }
func (r Record) String() string       { return Format(r) }

// output collects the text of a printer, which stops soon after writing max bytes.
type output struct {
	buf   []byte
	max   int
	comma string
}

func (o *output) full() bool { return len(o.buf) > o.max }

func (o *output) text(s ...string) {
	for _, s := range s {
		o.buf = append(o.buf, s...)
	}
}

// each prints n elements with commas between them, stopping once the output is full.
func (o *output) each(n int, element func(i int)) {
	for i := 0; i < n && !o.full(); i++ {
		if i > 0 {
			o.text(o.comma)
		}
		element(i)
	}
}

// truncate cuts a text that has more than limit bytes between two characters, and appends "...".
func truncate(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "..."
}

// termOrError converts a Go value to a term. If that fails, it prints the error instead.
func (o *output) termOrError(value any) (term any, ok bool) {
	err := Convert(value, &term)
	if err != nil {
		o.text("#Error<", err.Error(), ">")
	}
	return term, err == nil
}

// printer formats terms in Erlang syntax.
type printer struct{ output }

func (p *printer) number(v uint64) { p.buf = strconv.AppendUint(p.buf, v, 10) }

func (p *printer) term(term any, depth int) {
	if depth == 0 || p.full() {
		p.text("...")
		return
	}
	switch v := term.(type) {
	case Atom:
		p.atom(v)
	case int64:
		p.buf = strconv.AppendInt(p.buf, v, 10)
	case *big.Int:
		if bits := v.BitLen(); bits > 1<<16 && bits/4 > p.max { // the digits would be slow to compute, and wouldn't fit
			p.text("#Integer<", strconv.Itoa(bits), " bits>")
			return
		}
		p.buf = v.Append(p.buf, 10)
	case float64:
		p.text(formatFloat(v))
	case []byte:
		p.binary(v)
	case BitString:
		p.bits(v)
	case Tuple:
		p.all("{", v, "}", depth)
	case List:
		p.list(v, depth)
	case ImproperList:
		p.all("[", v.Elems, "|", depth)
		p.term(v.Tail, depth-1)
		p.text("]")
	case Map:
		p.mapTerm(v, depth)
	default:
		p.other(v, depth)
	}
}

func (p *printer) other(term any, depth int) {
	switch v := term.(type) {
	case PID:
		num, serial := splitID(v)
		p.buf = fmt.Appendf(p.buf, "<%s.%d.%d>", string(v.Node), num, serial)
	case Ref:
		p.ref(v)
	case Port:
		p.buf = fmt.Appendf(p.buf, "#Port<%s.%d>", string(v.Node), v.ID)
	case Fun:
		p.text("#Fun<", string(v.Module), ".", strconv.FormatInt(v.OldIndex, 10), ".", strconv.FormatInt(v.OldUniq, 10), ">")
	case Export:
		p.text("fun ")
		p.atom(v.Module)
		p.text(":")
		p.atom(v.Function)
		p.text("/", strconv.Itoa(v.Arity))
	case Record:
		p.record(v, depth)
	default:
		if converted, ok := p.termOrError(term); ok {
			p.term(converted, depth)
		}
	}
}

func (p *printer) all(start string, terms []any, end string, depth int) {
	p.text(start)
	p.each(len(terms), func(i int) { p.term(terms[i], depth-1) })
	p.text(end)
}

func (p *printer) list(l List, depth int) {
	if s, ok := printable(l); ok {
		p.text(`"`)
		for _, r := range s {
			p.char(r, '"')
			if p.full() {
				return
			}
		}
		p.text(`"`)
		return
	}
	p.all("[", l, "]", depth)
}

func (p *printer) mapTerm(m Map, depth int) {
	p.text("#{")
	p.each(len(m), func(i int) {
		p.term(m[i].Key, depth-1)
		p.text(" => ")
		p.term(m[i].Value, depth-1)
	})
	p.text("}")
}

func (p *printer) record(r Record, depth int) {
	p.text("#")
	p.atom(r.Module)
	p.text(":")
	p.atom(r.Name)
	p.text("{")
	p.each(len(r.Fields), func(i int) {
		p.atom(r.Fields[i].Name)
		p.text(" = ")
		p.term(r.Fields[i].Value, depth-1)
	})
	p.text("}")
}

func (p *printer) ref(r Ref) {
	p.text("#Ref<", string(r.Node))
	words := []uint64{r.ID[0], r.ID[1], r.ID[2]}
	if n := int(r.ID[2] >> 32); n > 0 { // see refToWire
		words = []uint64{
			r.ID[0] & math.MaxUint32, r.ID[0] >> 32, r.ID[1] & math.MaxUint32, r.ID[1] >> 32, r.ID[2] & math.MaxUint32,
		}
		words = words[:min(n, maxRefWords)]
	}
	for i := range words {
		p.text(".")
		p.number(words[len(words)-1-i])
	}
	p.text(">")
}

func (p *printer) atom(a Atom) {
	if bareAtom.MatchString(string(a)) && !isReserved(string(a)) {
		p.text(string(a))
		return
	}
	p.text("'")
	for _, r := range string(a) {
		p.char(r, '\'')
	}
	p.text("'")
}

// bareAtom matches atoms that need no quotes. Only Latin-1 characters qualify.
var bareAtom = regexp.MustCompile(`^[a-zß-öø-ÿ][\w@À-ÖØ-öø-ÿ]*$`)

// isReserved reports whether s is a reserved word in Erlang, including "maybe" and "else".
func isReserved(s string) bool {
	switch s {
	case "after", "and", "andalso", "band", "begin", "bnot", "bor", "bsl", "bsr", "bxor", "case", "catch", "cond", "div",
		"else", "end", "fun", "if", "let", "maybe", "not", "of", "or", "orelse", "receive", "rem", "try", "when", "xor":
		return true
	}
	return false
}

// char appends a character of a string or atom, escaping it if it is the enclosing quote or is otherwise special.
func (p *printer) char(r, quote rune) {
	if r == quote || r == '\\' {
		p.buf = append(p.buf, '\\', byte(r))
		return
	}
	if i := strings.IndexRune("\n\t\v\b\r\f\x1b\x7f", r); i >= 0 {
		p.buf = append(p.buf, '\\', "ntvbrfed"[i])
		return
	}
	if unicode.IsControl(r) { // in octal
		p.buf = append(p.buf, '\\', '0'+byte(r>>6), '0'+byte(r>>3&7), '0'+byte(r&7))
		return
	}
	p.buf = append(p.buf, string(r)...)
}

// formatFloat returns the shortest string that Erlang parses as f.
func formatFloat(f float64) string {
	format := byte('f')
	abs := math.Abs(f)
	isTiny := abs > 0 && abs < 1e-5
	if isTiny || abs >= 1e16 {
		format = 'e'
	}
	text := strconv.FormatFloat(f, format, -1, 64)
	if strings.ContainsAny(text, ".NI") { // it already has a decimal point, or is NaN or Inf
		return text
	}
	digits, exponent, hasExponent := strings.Cut(text, "e") // insert ".0", because Erlang floats need a decimal point
	if hasExponent {
		return digits + ".0e" + exponent
	}
	return digits + ".0"
}

// printable returns the characters of l if Erlang would print l as a string. By default, that requires all of them to be
// printable Latin-1 characters.
func printable(l List) ([]rune, bool) {
	var s []rune
	for _, v := range l {
		c, ok := intOf(v)
		if !ok || !isPrintable(c) {
			return nil, false
		}
		s = append(s, rune(c))
	}
	return s, len(s) > 0
}

func isPrintable(c int64) bool {
	switch {
	case c >= ' ' && c <= '~': // ASCII
		return true
	case c >= 0xa0 && c <= 0xff: // the rest of Latin-1
		return true
	case c >= '\b' && c <= '\r', c == escapeChar: // these have an escape sequence
		return true
	}
	return false
}

const escapeChar = 0x1b

// isUnprintable reports whether a character keeps a binary from being printed as a string.
func isUnprintable(r rune) bool {
	if r <= unicode.MaxLatin1 {
		return !isPrintable(int64(r))
	}
	return r == utf8.RuneError || !unicode.IsPrint(r)
}

func (p *printer) binary(b []byte) {
	if len(b) == 0 || bytes.ContainsFunc(b, isUnprintable) {
		p.text("<<")
		p.bytes(b)
		p.text(">>")
		return
	}
	p.text(`<<"`)
	end := `">>`
	for len(b) > 0 && !p.full() {
		r, n := utf8.DecodeRune(b)
		if n > 1 {
			end = `"/utf8>>`
		}
		p.char(r, '"')
		b = b[n:]
	}
	p.text(end)
}

func (p *printer) bytes(b []byte) {
	p.each(len(b), func(i int) { p.number(uint64(b[i])) })
}

func (p *printer) bits(b BitString) {
	last := len(b.Bytes) - 1
	if last < 0 || b.Bits < 1 || b.Bits > 7 {
		p.binary(b.Bytes)
		return
	}
	p.text("<<")
	p.bytes(b.Bytes[:last])
	if last > 0 {
		p.text(",")
	}
	p.number(uint64(b.Bytes[last] >> (8 - b.Bits)))
	p.text(":", strconv.Itoa(b.Bits), ">>")
}
