// Package termjson converts Erlang terms to JSON and back.
//
// There are two forms. The plain form is for people and scripts: atoms and binaries become strings, tuples and lists
// become arrays. The exact form can be converted back to the same term. It tags types that JSON lacks, for example
// {"$atom":"ok"}.
//
//	Erlang                      plain                       exact
//	1, 1.5                      1, 1.5                      1, 1.5
//	true, false, null           true, false, null           true, false, null
//	ok                          "ok"                        {"$atom":"ok"}
//	<<"text">>                  "text"                      "text"
//	<<255>>                     {"$binary":"/w=="}          {"$binary":"/w=="}
//	[1, a]                      [1,"a"]                     [1,{"$atom":"a"}]
//	{ok, 1}                     ["ok",1]                    {"$tuple":[{"$atom":"ok"},1]}
//	#{<<"k">> => 1}             {"k":1}                     {"k":1}
//	#{k => 1}                   {"k":1}                     {"$map":[[{"$atom":"k"},1]]}
//	[1 | 2]                     [1,2]                       {"$improper":[1,2]}
//	a pid, reference, fun, ...  "<a@h.1.0>"                 {"$etf":"g1h...","text":"<a@h.1.0>"}
//
// Even the plain form uses "$map" for a map whose keys would otherwise be ambiguous.
package termjson

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"

	"ergo.services/ergo/gen"

	"gonode/etf"
)

// Encoder encodes terms as JSON. The zero value uses the plain form.
type Encoder struct {
	Exact bool // use the exact form

	// If Strings is true, lists of printable characters (Erlang strings) are encoded as JSON strings. It has no effect on
	// the exact form.
	Strings bool
}

// Append appends the JSON of a term to dst, on one line.
func (e Encoder) Append(dst []byte, term any) []byte {
	switch t := term.(type) {
	case int64:
		return strconv.AppendInt(dst, t, 10)
	case *big.Int:
		return t.Append(dst, 10)
	case float64:
		return appendFloat(dst, t)
	case gen.Atom:
		return e.atom(dst, t)
	case []byte:
		if utf8.Valid(t) {
			return appendString(dst, string(t))
		}
		return tagged(dst, "$binary", appendString(nil, base64.StdEncoding.EncodeToString(t)))
	case etf.Tuple:
		if !e.Exact {
			return e.array(dst, t)
		}
		return tagged(dst, "$tuple", e.array(nil, t))
	case etf.List:
		return e.list(dst, t)
	case etf.ImproperList:
		all := e.array(nil, append(append([]any{}, t.Elems...), t.Tail))
		if !e.Exact {
			return append(dst, all...)
		}
		return tagged(dst, "$improper", all)
	case etf.Map:
		return e.object(dst, t)
	}
	return e.opaque(dst, term)
}

func appendFloat(dst []byte, f float64) []byte {
	text := strconv.FormatFloat(f, 'g', -1, 64)
	if !strings.ContainsAny(text, ".e") {
		text += ".0" // without a decimal point, Parse would read the number as an integer
	}
	return append(dst, text...)
}

func (e Encoder) atom(dst []byte, a gen.Atom) []byte {
	switch a {
	case "true", "false", "null":
		return append(dst, a...)
	}
	if !e.Exact {
		return appendString(dst, string(a))
	}
	return tagged(dst, "$atom", appendString(nil, string(a)))
}

func (e Encoder) list(dst []byte, l etf.List) []byte {
	if e.Strings && !e.Exact && len(l) > 0 {
		if text, ok := printable(l); ok {
			return appendString(dst, text)
		}
	}
	return e.array(dst, l)
}

// printable returns the text of a list if all elements are printable characters.
func printable(l etf.List) (string, bool) {
	for _, elem := range l {
		if c, ok := elem.(int64); !ok || !isPrintable(c) {
			return "", false
		}
	}
	return etf.Text(l)
}

func isPrintable(c int64) bool {
	switch c {
	case '\n', '\t', '\r':
		return true
	}
	return c <= utf8.MaxRune && strconv.IsPrint(rune(c))
}

func (e Encoder) array(dst []byte, elems []any) []byte {
	dst = append(dst, '[')
	for i, elem := range elems {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = e.Append(dst, elem)
	}
	return append(dst, ']')
}

// object encodes a map as a JSON object. It falls back to "$map" if a key can't be a JSON name, or if two names collide.
func (e Encoder) object(dst []byte, m etf.Map) []byte {
	keys := make([]string, len(m))
	seen := make(map[string]bool, len(m))
	for i, p := range m {
		key, ok := e.key(p.Key)
		if !ok || seen[key] {
			return pairs(dst, m)
		}
		keys[i] = key
		seen[key] = true
	}
	dst = append(dst, '{')
	for i, p := range m {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(appendString(dst, keys[i]), ':')
		dst = e.Append(dst, p.Value)
	}
	return append(dst, '}')
}

// key returns the name for a key in a JSON object. ok is false if the map must be encoded with "$map".
func (e Encoder) key(key any) (name string, ok bool) {
	switch k := key.(type) {
	case []byte:
		return string(k), utf8.Valid(k) && !strings.HasPrefix(string(k), "$")
	case gen.Atom:
		return string(k), !e.Exact && !strings.HasPrefix(string(k), "$")
	}
	text := etf.Format(key)
	return text, !e.Exact && !strings.HasPrefix(text, "$")
}

// pairs encodes a map as a "$map" object that lists its key-value pairs.
func pairs(dst []byte, m etf.Map) []byte {
	list := make(etf.List, len(m))
	for i, p := range m {
		list[i] = etf.List{p.Key, p.Value}
	}
	return tagged(dst, "$map", Encoder{Exact: true}.array(nil, list))
}

// opaque encodes pids, references, functions and bit strings.
func (e Encoder) opaque(dst []byte, term any) []byte {
	text := etf.Format(term)
	if !e.Exact {
		return appendString(dst, text)
	}
	b, err := etf.Append(nil, term)
	if err != nil {
		return appendString(dst, text)
	}
	dst = append(dst, `{"$etf":`...)
	dst = appendString(dst, base64.StdEncoding.EncodeToString(b))
	dst = append(dst, `,"text":`...)
	return append(appendString(dst, text), '}')
}

func tagged(dst []byte, tag string, value []byte) []byte {
	return append(append(fmt.Appendf(dst, "{%q:", tag), value...), '}')
}

func appendString(dst []byte, s string) []byte {
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(s) // never fails for a string
	return append(dst, strings.TrimSuffix(b.String(), "\n")...)
}
