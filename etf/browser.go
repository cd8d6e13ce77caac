package etf

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"gonode/internal/util/safe"
)

// This file implements Encoder.ForJSON for types that have marshaling methods.

// forBrowsers wraps encode so that, if Encoder.ForJSON is set, a value of type t reveals no more than its JSON does.
func forBrowsers(t reflect.Type, encode encodeFunc) encodeFunc {
	send := planOf(t).send
	if t.Kind() == reflect.Pointer && send != byKind { // the pointer's method bypasses the element's encoder
		t = t.Elem()
	}
	switch {
	case hasOwnJSON(t):
		return withOwnJSON(t, encode)
	case send == byMethod && t.Kind() == reflect.Struct:
		return withoutHiddenKeys(t, encode)
	}
	return encode
}

// A deferred encodes a value later. A convertFunc returns one if it needs the Encoder's settings, which it can't access
// itself.
type deferred func(e *Encoder, dst []byte, depth int) ([]byte, error)

// forBrowsers is like the function forBrowsers, but wraps the convertFunc that a field's tag options have selected.
func (convert convertFunc) forBrowsers(t reflect.Type) convertFunc {
	if !hasOwnJSON(t) {
		return convert
	}
	encode := withOwnJSON(t, convert.encode)
	return func(v reflect.Value) (any, error) {
		return deferred(func(e *Encoder, dst []byte, depth int) ([]byte, error) { return encode(e, dst, v, depth) }), nil
	}
}

// hasOwnJSON reports whether encoding/json converts t with a method that this package doesn't use. It also returns true if t
// embeds a struct with a json tag and a MarshalJSON method: encoding/json calls that method, but we flatten the struct.
func hasOwnJSON(t reflect.Type) bool {
	p, send := reflect.PointerTo(t), planOf(t).send
	if send == asBuiltin || send == asTerm {
		return false
	}
	isNamedInJSON := func(f reflect.StructField) bool {
		name := f.Tag.Get("json")
		return f.Anonymous && name != "" && name != "-" && isPlainStruct(f.Type) &&
			hasJSONMethod(reflect.PointerTo(structOf(f.Type)), jsonMarshalerType)
	}
	usesText := hasJSONMethod(p, textMarshalerType) && send != asText
	if hasJSONMethod(p, jsonMarshalerType) || usesText {
		return true
	}
	return t.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(t), isNamedInJSON)
}

// withOwnJSON wraps encode so that, if Encoder.ForJSON is set, a value of type t is replaced by its JSON.
func withOwnJSON(t reflect.Type, encode encodeFunc) encodeFunc {
	private := make(privateFields)
	private.collect(t, make(map[reflect.Type]bool))
	return func(e *Encoder, dst []byte, v reflect.Value, depth int) ([]byte, error) {
		if !e.ForJSON {
			return encode(e, dst, v, depth)
		}
		value, err := jsonOf(v)
		if err != nil {
			if isEmpty(v) || isZero(v) { // with omitempty or omitzero, encoding/json wouldn't have called the method
				return e.append(dst, nil, depth)
			}
			return dst, &ValueError{What: "the JSON of " + t.String(), Err: err}
		}
		if field := private.findIn(value); field != "" {
			return dst, valueErrorf(`the JSON of %v has a key for %s, which is tagged etf:"-"; `+
				`tag it json:"-" too, or send the JSON as a json.RawMessage`, t, field)
		}
		return e.append(dst, value, depth)
	}
}

// jsonOf encodes v with encoding/json and parses the result.
func jsonOf(v reflect.Value) (value any, err error) {
	err = safe.Recover(func() error {
		text, err := json.Marshal(addressable(v).Addr().Interface())
		if err == nil {
			value, err = parseJSON(text)
		}
		return err
	})
	return value, err
}

// privateFields holds the fields that are tagged etf:"-" but visible to encoding/json, by their JSON keys. Such a field must
// never be sent, but a MarshalJSON method that passes its struct to json.Marshal includes it.
type privateFields map[string]string

// collect adds the fields of t and of the types that it contains.
func (p privateFields) collect(t reflect.Type, seen map[reflect.Type]bool) {
	if seen[t] {
		return
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		p.collect(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if f.Tag.Get("json") == "-" {
				continue
			}
			if f.Tag.Get("etf") == "-" {
				p.add(t, f)
			} else {
				p.collect(f.Type, seen)
			}
		}
	}
}

// add adds the field f of the struct t. If encoding/json flattens f, it adds the fields of f instead.
func (p privateFields) add(t reflect.Type, f reflect.StructField) {
	key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	embedded := structOf(f.Type)
	switch {
	case f.Anonymous && key == "" && embedded != nil:
		for _, inner := range reflect.VisibleFields(embedded) {
			if !inner.Anonymous {
				p.add(t, inner)
			}
		}
	case f.IsExported():
		p[cmp.Or(key, f.Name)] = t.String() + "." + f.Name
	}
}

// findIn returns a field whose key occurs in a parsed JSON value, or "" if there is none.
func (p privateFields) findIn(value any) string {
	if len(p) == 0 {
		return ""
	}
	parts, _ := value.([]any)
	if object, ok := value.(map[string]any); ok {
		for key := range object {
			if field := p[key]; field != "" {
				return field
			}
		}
		parts = slices.Collect(maps.Values(object))
	}
	for _, part := range parts {
		if field := p.findIn(part); field != "" {
			return field
		}
	}
	return ""
}

// withoutHiddenKeys wraps encode so that, if Encoder.ForJSON is set, fields tagged json:"-" are removed from the map that
// the MarshalETF method of the struct t returns.
func withoutHiddenKeys(t reflect.Type, encode encodeFunc) encodeFunc {
	hidden := make(map[string]bool)
	for _, f := range reflect.VisibleFields(t) {
		if f.Tag.Get("json") == "-" {
			hidden[snakeCase(f.Name)] = true
		}
	}
	if len(hidden) == 0 {
		return encode
	}
	return func(e *Encoder, dst []byte, v reflect.Value, depth int) ([]byte, error) {
		if !e.ForJSON {
			return encode(e, dst, v, depth)
		}
		term, err := e.termOf(encode, v, depth)
		if err != nil {
			return dst, err
		}
		if m, ok := term.(Map); ok {
			term = slices.DeleteFunc(m, func(p Pair) bool { return hidden[snakeCase(displayText(p.Key))] })
		}
		return e.append(dst, term, depth)
	}
}
