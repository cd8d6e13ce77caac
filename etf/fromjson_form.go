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
func (d *jsonDecoder) hasOtherShape(term any, text, written jsontext.Value, result reflect.Value) bool {
	if m, isMap := term.(Map); isMap {
		keys := d.doubtfulKeys(m, result)
		return len(keys) > 0 && d.hasErlangKey(m, keys, parseObject(text), parseObject(written))
	}
	if written == nil {
		return !d.hasReader
	}
	return isOtherKind(text, written)
}

// hasErlangKey reports whether the type can't have written one of the doubtful keys of m.
func (d *jsonDecoder) hasErlangKey(m Map, doubtful []string, received, written map[string]jsontext.Value) bool {
	writesOtherKey := hasOtherKey(written, received)
	return !d.hasKeyOfJSON(m, written) && slices.ContainsFunc(doubtful, func(key string) bool {
		f, hasData := d.fieldOf(key), !isEmptyJSON(received[key])
		switch {
		case written[key] != nil:
			return false
		case strings.EqualFold(f.jsonName, key): // UnmarshalJSON has left the field unset
			return hasData && writesOtherKey
		case d.hasReader && hasData: // UnmarshalJSON has ignored the key
			return true
		}
		// Without a sign that the field has another key, MarshalJSON may merely have omitted a value that was misread.
		return writesOtherKey || f.jsonName != f.goName
	})
}

// checkPartial keeps encoding/json from bypassing etf tags and UnmarshalETF in a map that lacks keys that its result has written.
// Such a map can come from an Erlang node as well as from an earlier version of the type, so it must mean the same for both.
func (d *jsonDecoder) checkPartial(m Map, received, written map[string]jsontext.Value, result reflect.Value) error {
	if !hasOtherKey(written, received) || d.hasKeyOfJSON(m, written) {
		return nil
	}
	isMissing := func(f fieldInfo) bool { return f.required && received[string(f.name)] == nil }
	fillsRest := d.info.rest != nil && hasOtherKey(received, written)
	if fillsRest || slices.ContainsFunc(d.info.fields, isMissing) {
		return errErlangForm
	}
	for _, f := range d.info.fields {
		field, err := result.FieldByIndexErr(f.index)
		value, isReceived := m.Get(string(f.name))
		if err == nil && isReceived && d.hasMethod(f) && !decodesTo(value, field) {
			return valueErrorf("UnmarshalETF and encoding/json read this value differently; send atom keys").in(string(f.name))
		}
	}
	return nil
}

// hasMethod reports whether a field, or the values in it, are usually decoded by UnmarshalETF.
func (d *jsonDecoder) hasMethod(f fieldInfo) bool {
	return planOf(innermost(d.typ.FieldByIndex(f.index).Type)).receive == byMethod
}

// decodesTo reports whether decoding a term as usual results in want.
func decodesTo(term any, want reflect.Value) bool {
	got := reflect.New(want.Type())
	return Convert(term, got.Interface()) == nil && reflect.DeepEqual(got.Elem().Interface(), want.Interface())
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
