package etf

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// Go nodes send a type's JSON, while Erlang nodes send its usual form. This file tells them apart for FromJSON. A term counts as JSON
// unless the type can't have written it. A missing key proves nothing, because an earlier version of the type may lack the field.

var (
	errErlangForm = errors.New("not JSON")
	errPartial    = errors.New("the map may be JSON or Elixir's form; send atom keys, or all keys of the JSON")
)

// isErlangTerm reports whether the kinds of values and keys in a term show that it isn't JSON. nil counts as such.
func (d *jsonDecoder) isErlangTerm(term any) bool {
	if d.typ == rawJSONType {
		return isNull(term) || isJSONText(term)
	}
	if !containsPair(term, hasStringKey) {
		_, isMap := term.(Map)
		needsRules := d.hasRules && !d.hasReader
		return isMap || isNull(term) || needsRules || d.hasErlangValue(term)
	}
	m, _ := term.(Map)
	holdsErlangMap := func(p Pair) bool { return d.fieldOf(plainKey(p.Key)) != nil && containsPair(p.Value, hasAtomKey) }
	return slices.ContainsFunc(m, holdsErlangMap) && !d.hasKeyOfJSON(m, nil)
}

// hasErlangValue reports whether a term contains a value that JSON lacks. An UnmarshalJSON method gets atoms as strings.
func (d *jsonDecoder) hasErlangValue(term any) bool {
	switch value := term.(type) {
	case Atom:
		return !d.hasReader && !isNull(term) && term != atomTrue && term != atomFalse
	case []byte:
		return !utf8.Valid(value) || isRawBytes(string(value), d.typ)
	case Tuple:
		return true
	case List:
		return slices.ContainsFunc(value, d.hasErlangValue)
	case Map:
		return slices.ContainsFunc(value, func(p Pair) bool { return !hasStringKey(p) || d.hasErlangValue(p.Value) })
	}
	return false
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

// checkErlangForm returns an error unless a term that has failed as JSON was right to be decoded as usual into result.
func (in *jsonInput) checkErlangForm(result reflect.Value) error {
	written, _ := marshalJSON(result)
	if in.hasOtherShape(written) {
		return nil
	}
	// encoding/json can't read a type that embeds sql.NullString, for example, although its JSON is its usual form.
	isSame := compareJSON(in.text, written, cmp.Or(planOf(in.typ).inner, in.typ)) == nil
	if !containsPair(in.term, hasStringKey) && (in.hasReader || isSame) {
		return nil
	}
	return errors.New("the term is JSON")
}

// hasOtherShape reports whether the term is of another kind or has other keys than its result has written. written is nil if
// MarshalJSON has failed.
func (in *jsonInput) hasOtherShape(written jsontext.Value) bool {
	if m, isMap := in.term.(Map); isMap {
		return in.hasErlangKey(m, written) || slices.ContainsFunc(m, in.holdsErlangForm) && in.isPartial(written)
	}
	if written == nil {
		return !in.hasReader
	}
	return isOtherKind(in.text, written)
}

// holdsErlangForm reports whether the value of p has what JSON lacks, or usual names that an UnmarshalJSON method would ignore.
func (d *jsonDecoder) holdsErlangForm(p Pair) bool {
	if f := d.fieldOf(plainKey(p.Key)); f != nil && d.hasReader {
		if value, _ := Plain(p.Value); useJSONNames(value, d.typ.FieldByIndex(f.index).Type) {
			return true
		}
	}
	return d.hasErlangValue(p.Value)
}

// hasErlangKey reports whether m has the usual name of a field as a key, although the type doesn't write that key.
func (in *jsonInput) hasErlangKey(m Map, written jsontext.Value) bool {
	isDoubtful := func(p Pair) bool {
		f := in.fieldOf(plainKey(p.Key))
		return f != nil && (in.hasReader || !strings.EqualFold(f.jsonName, plainKey(p.Key)))
	}
	if !slices.ContainsFunc(m, isDoubtful) {
		return false
	}
	received, object := parseObject(in.text), parseObject(written)
	writesOtherKey := in.lacksKey(received, object)
	return !in.hasKeyOfJSON(m, object) && slices.ContainsFunc(m, func(p Pair) bool {
		key := plainKey(p.Key)
		return isDoubtful(p) && object[key] == nil && in.isErlangKey(key, !isEmptyJSON(received[key]), writesOtherKey)
	})
}

// isErlangKey reports whether the usual name of a field, which was received but not written, shows that the map isn't JSON.
func (d *jsonDecoder) isErlangKey(key string, hasData, writesOtherKey bool) bool {
	f := d.fieldOf(key)
	if strings.EqualFold(f.jsonName, key) { // UnmarshalJSON may have other keys than the tags say
		return hasData && writesOtherKey
	}
	// Without a sign that the field has another key, MarshalJSON may merely have omitted a value that was misread.
	isRenamed := f.jsonName != f.goName && !f.notInJSON
	return writesOtherKey || isRenamed || d.hasReader && hasData
}

// hasClearKeys reports whether the string keys of a term show that it is JSON, so that the result needn't be written to find out.
func (in *jsonInput) hasClearKeys(result reflect.Value) bool {
	m, isMap := in.term.(Map)
	if !isMap || in.info == nil || in.hasKeyOfJSON(m, nil) {
		return true
	}
	return !slices.ContainsFunc(in.info.fields, func(f fieldInfo) bool {
		hasKey := slices.ContainsFunc(m, func(p Pair) bool { return strings.EqualFold(plainKey(p.Key), f.jsonName) })
		return !hasKey || !isSet(result, f.index)
	})
}

// isPartial reports whether the term is a map that lacks some of the written keys, and has no key that only JSON can have. Such a
// map can come from an Erlang node as well as from an earlier version of the type.
func (in *jsonInput) isPartial(written jsontext.Value) bool {
	m, _ := in.term.(Map)
	if !slices.ContainsFunc(m, func(p Pair) bool { return in.fieldOf(plainKey(p.Key)) != nil }) {
		return false
	}
	object := parseObject(written)
	return in.lacksKey(parseObject(in.text), object) && !in.hasKeyOfJSON(m, object)
}

// checkSameMeaning returns an error if decoding a partial map as usual into result has changed one of its values.
func (in *jsonInput) checkSameMeaning(result reflect.Value) error {
	written, _ := marshalJSON(result)
	if e := compareObjects(parseObject(in.text), parseObject(written), in.typ); e != nil {
		e.What, e.Err = "this value has another meaning as JSON", errPartial
		return e
	}
	return nil
}

var ruleOption = regexp.MustCompile(`,(required|rest|strict)\b`)

// hasRules reports whether t, or a type in it, has a tag option or an UnmarshalETF method that encoding/json would ignore.
func hasRules(t reflect.Type) bool {
	hasMethod := func(t reflect.Type) bool { return implements(innermost(t), unmarshalerType) }
	isDecoded := func(_ reflect.Type, f reflect.StructField) bool { return isVisibleToJSON(f) && !isOmitted(f) }
	isRule := func(f reflect.StructField) bool { return ruleOption.MatchString(f.Tag.Get("etf")) || hasMethod(f.Type) }
	return hasMethod(t) || findField(t, isDecoded, isRule) != ""
}

// lacksKey reports whether a key was written but not received, although its tag doesn't allow it to be omitted.
func (d *jsonDecoder) lacksKey(received, written map[string]jsontext.Value) bool {
	for key := range written {
		if f := planOf(d.typ).jsonFields().find(key); received[key] == nil && (f == nil || f.needsKey) {
			return true
		}
	}
	return false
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
