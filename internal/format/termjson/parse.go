package termjson

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"strconv"
	"strings"

	"ergo.services/ergo/gen"

	"gonode/etf"
)

// maxDepth limits the nesting of arrays and objects.
const maxDepth = 1024

// Parse converts JSON to a term. Strings become binaries, and objects become maps with binary keys. Tagged objects, such as
// {"$atom":"ok"}, become the terms that they stand for.
func Parse(text []byte) (any, error) {
	return (&parser{}).parse(text)
}

// ParseAtoms is like Parse, but the keys of maps become atoms.
func ParseAtoms(text []byte) (any, error) {
	return (&parser{atoms: true}).parse(text)
}

// parser reads tokens instead of using json.Unmarshal, which would lose the order of an object's members.
type parser struct {
	dec   *json.Decoder
	atoms bool
	depth int
}

func (p *parser) parse(text []byte) (any, error) {
	p.dec = json.NewDecoder(bytes.NewReader(text))
	p.dec.UseNumber()
	term, err := p.value()
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err == nil {
		if _, end := p.dec.Token(); !errors.Is(end, io.EOF) {
			err = errors.New("unexpected text after the value")
		}
	}
	if err != nil {
		return nil, fmt.Errorf("invalid JSON at byte %d: %w", p.dec.InputOffset(), err)
	}
	return term, nil
}

func (p *parser) value() (any, error) {
	token, err := p.dec.Token()
	if err != nil {
		return nil, err
	}
	switch t := token.(type) {
	case bool:
		return gen.Atom(strconv.FormatBool(t)), nil
	case string:
		return []byte(t), nil
	case json.Number:
		return number(t)
	case json.Delim:
		p.depth++
		if p.depth > maxDepth {
			return nil, fmt.Errorf("nested deeper than %d levels", maxDepth)
		}
		defer func() { p.depth-- }()
		if t == '[' {
			return p.array()
		}
		return p.object()
	}
	return gen.Atom("null"), nil
}

// number returns an int64, *big.Int or float64.
func number(n json.Number) (any, error) {
	if strings.ContainsAny(n.String(), ".eE") {
		return n.Float64()
	}
	if i, err := n.Int64(); err == nil {
		return i, nil
	}
	i, _ := new(big.Int).SetString(n.String(), 10)
	return i, nil
}

func (p *parser) array() (any, error) {
	list := etf.List{}
	for p.dec.More() {
		elem, err := p.value()
		if err != nil {
			return nil, err
		}
		list = append(list, elem)
	}
	_, err := p.dec.Token() // the closing bracket
	return list, err
}

func (p *parser) object() (any, error) {
	m := etf.Map{}
	seen := map[string]bool{}
	first := "" // the name of the first member
	for p.dec.More() {
		token, err := p.dec.Token()
		if err != nil {
			return nil, err
		}
		name := token.(string) // the decoder guarantees that a key is a string
		if seen[name] {
			return nil, fmt.Errorf("duplicate name %q", name)
		}
		seen[name] = true
		if len(m) == 0 {
			first = name
		}
		value, err := p.value()
		if err != nil {
			return nil, err
		}
		var key any = []byte(name)
		if p.atoms {
			key = gen.Atom(name)
		}
		m = append(m, etf.Pair{Key: key, Value: value})
	}
	if _, err := p.dec.Token(); err != nil { // the closing brace
		return nil, err
	}
	if strings.HasPrefix(first, "$") {
		return untag(first, m)
	}
	return m, nil
}

// untag converts an object whose first member is a tag, such as {"$atom":"ok"}.
func untag(tag string, m etf.Map) (any, error) {
	if len(m) > 1 && tag != "$etf" {
		return nil, fmt.Errorf("an object with %q must not have other members", tag)
	}
	switch tag {
	case "$atom", "$binary", "$etf":
		text, ok := m[0].Value.([]byte)
		if !ok {
			return nil, fmt.Errorf("%s needs a string", tag)
		}
		return fromString(tag, string(text))
	case "$tuple", "$improper", "$map":
		list, ok := m[0].Value.(etf.List)
		if !ok {
			return nil, fmt.Errorf("%s needs an array", tag)
		}
		return fromArray(tag, list)
	}
	return nil, fmt.Errorf("unknown tag %q; want $atom, $binary, $tuple, $improper, $map or $etf", tag)
}

func fromString(tag, text string) (any, error) {
	if tag == "$atom" {
		return gen.Atom(text), nil
	}
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", tag, err)
	}
	if tag == "$binary" {
		return b, nil
	}
	var term any
	if err := etf.Unmarshal(b, &term); err != nil {
		return nil, fmt.Errorf("%s: %w", tag, err)
	}
	return term, nil
}

func fromArray(tag string, list etf.List) (any, error) {
	switch last := len(list) - 1; {
	case tag == "$tuple":
		return etf.Tuple(list), nil
	case tag == "$improper" && last < 1:
		return nil, errors.New("$improper needs an array of at least two elements")
	case tag == "$improper":
		return etf.ImproperList{Elems: list[:last], Tail: list[last]}, nil
	}
	m := make(etf.Map, 0, len(list))
	for _, elem := range list {
		pair, ok := elem.(etf.List)
		if !ok || len(pair) != 2 {
			return nil, errors.New("$map needs an array of [key, value]")
		}
		m = append(m, etf.Pair{Key: pair[0], Value: pair[1]})
	}
	return m, nil
}
