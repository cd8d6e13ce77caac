package etf

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
)

// Go nodes send a type's JSON, while Erlang nodes send its usual form. This file tells them apart for FromJSON. A term counts as JSON
// unless the type can't have written it. A missing key proves nothing, because an earlier version of the type may lack the field.

// errErlangForm means that a term isn't JSON.
var errErlangForm = errors.New("not JSON")

// hasErlangValues reports whether the kinds of values and keys in a term show that it isn't JSON. nil counts as such.
func (d *jsonDecoder) hasErlangValues(term any) bool {
	if d.typ == rawJSONType {
		return isNull(term) || isJSONText(term)
	}
	switch term := term.(type) {
	case []byte:
		return !utf8.Valid(term)
	case Tuple:
		return true
	case List:
		isErlangElement := func(element any) bool { return !isNull(element) && d.hasErlangValues(element) }
		return !containsPair(term, hasStringKey) && slices.ContainsFunc(term, isErlangElement)
	case Map:
		hasErlangValue := func(p Pair) bool { return d.fieldOf(plainKey(p.Key)) != nil && containsPair(p.Value, hasAtomKey) }
		return !slices.ContainsFunc(term, hasStringKey) || slices.ContainsFunc(term, hasErlangValue) && !d.hasKeyOfJSON(term, nil)
	}
	return isNull(term)
}

// isJSONText reports whether a term is the text of a JSON object or array, as a binary or as iodata.
func isJSONText(term any) bool {
	var text []byte
	if Convert(term, &text) != nil || !json.Valid(text) {
		return false
	}
	kind := jsontext.Value(text).Kind()
	return kind == '{' || kind == '['
}

// isErlangForm reports whether a term that has failed as JSON was right to be decoded as usual into result.
func (d *jsonDecoder) isErlangForm(term any, result reflect.Value) bool {
	if d.hasReader && !containsPair(term, hasStringKey) {
		return true
	}
	text, _, err := jsonText(term, d.typ)
	return err == nil && d.check(term, text, result) == errErlangForm
}

// hasOtherShape reports whether a term, whose JSON is text, is of another kind or has other keys than its result has written.
// written is nil if MarshalJSON has failed.
func (d *jsonDecoder) hasOtherShape(term any, text jsontext.Value, result reflect.Value, written jsontext.Value) bool {
	m, isMap := term.(Map)
	if !isMap && written == nil {
		return !d.hasReader
	}
	if !isMap {
		return isOtherKind(text, written)
	}
	keys := d.doubtfulKeys(m, result)
	if len(keys) == 0 {
		return false
	}
	received, object := parseObject(text), parseObject(written)
	writesOtherKey := hasOtherKey(object, received)
	return !d.hasKeyOfJSON(m, object) && slices.ContainsFunc(keys, func(key string) bool {
		f, hasData := d.fieldOf(key), !isEmptyJSON(received[key])
		if strings.EqualFold(f.jsonName, key) {
			return object[key] == nil && hasData && writesOtherKey
		}
		// Without a sign that the field has another key, MarshalJSON may merely have omitted a value that was misread.
		return object[key] == nil && (writesOtherKey || f.jsonName != f.goName || d.hasReader && hasData)
	})
}

// checkPartial keeps encoding/json from bypassing etf tags and UnmarshalETF in a map that lacks keys that its result has written.
// Such a map can come from an Erlang node as well as from an earlier version of the type, so it must mean the same for both.
func (d *jsonDecoder) checkPartial(term any, text, written jsontext.Value, result reflect.Value) error {
	hasMethod := func(f fieldInfo) bool { return planOf(innermost(d.typ.FieldByIndex(f.index).Type)).receive == byMethod }
	hasRule := func(f fieldInfo) bool { return f.required || hasMethod(f) }
	if d.info == nil || d.info.rest == nil && !slices.ContainsFunc(d.info.fields, hasRule) {
		return nil
	}
	m, _ := term.(Map)
	received, object := parseObject(text), parseObject(written)
	if !hasOtherKey(object, received) || d.hasKeyOfJSON(m, object) {
		return nil
	}
	for _, f := range d.info.fields {
		name := string(f.name)
		if f.required && received[name] == nil || d.info.rest != nil && hasOtherKey(received, object) {
			return errErlangForm
		}
		field, err := result.FieldByIndexErr(f.index)
		if err != nil || received[name] == nil || !hasMethod(f) {
			continue
		}
		value, _ := m.Get(name)
		usual := reflect.New(field.Type())
		if Convert(value, usual.Interface()) != nil || !reflect.DeepEqual(usual.Elem().Interface(), field.Interface()) {
			return valueErrorf("UnmarshalETF and encoding/json read this value differently; send atom keys").in(name)
		}
	}
	return nil
}

// hasOtherKey reports whether the object a has a key that b lacks.
func hasOtherKey(a, b map[string]jsontext.Value) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(a)), func(key string) bool { return b[key] == nil })
}

// doubtfulKeys returns the string keys that are the usual names of fields, unless encoding/json or UnmarshalJSON knows them.
func (d *jsonDecoder) doubtfulKeys(term any, result reflect.Value) (keys []string) {
	m, _ := term.(Map)
	for _, p := range m {
		key := plainKey(p.Key)
		if f := d.fieldOf(key); f != nil && (!strings.EqualFold(f.jsonName, key) || d.hasReader && !isSet(result, f.index)) {
			keys = append(keys, key)
		}
	}
	return keys
}

// hasKeyOfJSON reports whether m has a key that is no usual name, but is in a json tag or among the written keys.
func (d *jsonDecoder) hasKeyOfJSON(m Map, written map[string]jsontext.Value) bool {
	return slices.ContainsFunc(m, func(p Pair) bool {
		key := plainKey(p.Key)
		isJSONName := func(f fieldInfo) bool { return strings.EqualFold(f.jsonName, key) }
		return d.fieldOf(key) == nil && (written[key] != nil || slices.ContainsFunc(d.info.fields, isJSONName))
	})
}

// fieldOf returns the field whose usual name is key, or nil.
func (d *jsonDecoder) fieldOf(key string) *fieldInfo {
	if d.info == nil || d.info.match(key) < 0 {
		return nil
	}
	return &d.info.fields[d.info.match(key)]
}

// isOtherKind reports whether two compact JSON values, or their first elements, are of different kinds. Null fits any kind.
func isOtherKind(a, b jsontext.Value) bool {
	for a.Kind() == '[' && b.Kind() == '[' {
		a, b = a[1:], b[1:]
	}
	kinds := string([]byte{byte(a.Kind()), byte(b.Kind())})
	return a.Kind() != b.Kind() && kinds != "tf" && kinds != "ft" && !strings.ContainsAny(kinds, "n]")
}

// containsPair reports whether term is a map with a matching pair, or a list that contains such a map.
func containsPair(term any, matches func(Pair) bool) bool {
	switch term := term.(type) {
	case List:
		return slices.ContainsFunc(term, func(element any) bool { return containsPair(element, matches) })
	case Map:
		return slices.ContainsFunc(term, matches)
	}
	return false
}

func hasStringKey(p Pair) bool {
	_, ok := p.Key.([]byte)
	return ok
}

// hasAtomKey reports whether p, or a map in its value, has another key than a string, as an Elixir struct does.
func hasAtomKey(p Pair) bool { return !hasStringKey(p) || containsPair(p.Value, hasAtomKey) }
