package etf

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Without an UnmarshalJSON method, nothing guarantees that a type can read what it writes. This file compares the JSON that was
// received with the JSON that the result writes. It only parses the parts whose bytes differ.

// compareJSON compares the JSON that a value of type t has received with the JSON that it writes, which is nil if it omits the
// value. If they differ, the result has the path of the difference.
func compareJSON(received, written jsontext.Value, t reflect.Type) *ValueError {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	kind := received.Kind()
	switch {
	case bytes.Equal(received, written), readsJSON(t): // a type that reads itself may normalize its input
		return nil
	case kind == 'n', string(received) == `""`: // the type may write a default instead
		return nil
	case isEmptyJSON(received) && isEmptyJSON(written): // as with omitempty
		return nil
	case written == nil && t.Kind() <= reflect.Float64 && isEmptyJSON(bytes.Trim(received, `"`)): // the same with the option string
		return nil
	case kind == '{' && (written.Kind() == '{' || written == nil):
		return compareObjects(parseObject(received), parseObject(written), t)
	case written != nil && hasOwnJSON(t) && isOtherKind(received, written): // as when Elixir sends the number of an enum
		return nil
	case kind == '[':
		return compareLists(received, written, elemOf(t))
	case kind == written.Kind() && isSameScalar(received, written, t):
		return nil
	}
	return new(ValueError)
}

func compareLists(received, written jsontext.Value, elem reflect.Type) *ValueError {
	var a, b []jsontext.Value
	if json.Unmarshal(received, &a) != nil || json.Unmarshal(written, &b) != nil || len(a) != len(b) {
		return new(ValueError)
	}
	for i := range a {
		if e := compareJSON(a[i], b[i], elem); e != nil {
			return e.in(index(i))
		}
	}
	return nil
}

// compareObjects is like compareJSON for objects. In a struct, a key without a field only counts if the method may have written a
// field under it. Otherwise, it may be computed from the current time, or come from a browser or a newer version of the program.
func compareObjects(received, written map[string]jsontext.Value, t reflect.Type) *ValueError {
	fields := planOf(t).jsonFields()
	for _, key := range slices.Sorted(maps.Keys(received)) {
		value, typ := written[key], elemOf(t)
		if f := fields.find(key); f != nil {
			value, typ = f.in(written), f.typ
		} else if t.Kind() == reflect.Struct && !fields.mayBeUnder(key, received, written) {
			continue
		}
		if e := compareJSON(received[key], value, typ); e != nil {
			return e.in(key)
		}
	}
	return nil
}

// isSameScalar reports whether two strings are equal, or two numbers, after they are rounded if t is a float.
func isSameScalar(a, b jsontext.Value, t reflect.Type) bool {
	if a.Kind() == '"' {
		x, _ := jsontext.AppendUnquote(nil, a)
		y, _ := jsontext.AppendUnquote(nil, b)
		return bytes.Equal(x, y)
	}
	if t.Kind() != reflect.Float32 && t.Kind() != reflect.Float64 {
		return !differs(string(a), string(b))
	}
	x, _ := strconv.ParseFloat(string(a), t.Bits())
	y, _ := strconv.ParseFloat(string(b), t.Bits())
	return x == y
}

func isEmptyJSON(text jsontext.Value) bool {
	return slices.Contains([]string{"", "null", "false", "0", `""`, "[]", "{}"}, string(text))
}

// parseObject returns the members of a JSON object, and nil for any other text.
func parseObject(text jsontext.Value) (object map[string]jsontext.Value) {
	_ = json.Unmarshal(text, &object, jsontext.AllowDuplicateNames(true)) // looking for duplicates is slow
	return object
}

// elemOf returns the element type of a pointer, slice, array or map, and the type any for other types.
func elemOf(t reflect.Type) reflect.Type {
	if !hasElem(t) {
		return reflect.TypeFor[any]()
	}
	return t.Elem()
}

// A jsonField is a field whose data a MarshalJSON method may write.
type jsonField struct {
	name      string
	usualName string       // its key in a term
	typ       reflect.Type // any if encoding/json doesn't set the field
	needsKey  bool         // if its key is missing, the method may have written it under another one
	isHelper  bool         // it is something like a logger, so it doesn't explain a key that the method omits
}

// in returns the value of the field in an object, or nil.
func (f *jsonField) in(object map[string]jsontext.Value) jsontext.Value {
	if value, ok := object[f.name]; ok {
		return value
	}
	for key, value := range object {
		if strings.EqualFold(key, f.name) {
			return value
		}
	}
	return object[f.usualName]
}

type jsonFields []jsonField

// find returns the field that has key as its JSON name, or else as its usual name, or nil.
func (fields jsonFields) find(key string) (usual *jsonField) {
	for i, f := range fields {
		if strings.EqualFold(f.name, key) {
			return &fields[i]
		}
		if f.usualName == key {
			usual = &fields[i]
		}
	}
	return usual
}

// mayBeUnder reports whether MarshalJSON may have written one of the fields under key, because neither object has the field's own key.
func (fields jsonFields) mayBeUnder(key string, received, written map[string]jsontext.Value) bool {
	return slices.ContainsFunc(fields, func(f jsonField) bool {
		if f.isHelper && written[key] == nil {
			return false
		}
		return f.needsKey && f.in(received) == nil && f.in(written) == nil
	})
}

// jsonFieldsOf returns the fields of t if it is a struct, including the promoted ones.
func jsonFieldsOf(t reflect.Type) (fields jsonFields) {
	if t.Kind() != reflect.Struct {
		return nil
	}
	for _, f := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		usualName, _, _ := strings.Cut(f.Tag.Get("etf"), ",")
		usualName = cmp.Or(usualName, snakeCase(f.Name))
		if len(f.Index) > 1 && t.Field(f.Index[0]).Tag.Get("json") == "-" {
			name = "-"
		}
		switch {
		case f.Name == "_", isLock(t.Field(f.Index[0]).Type), f.Anonymous && name == "" && structOf(f.Type) != nil:
		case name == "-", !f.IsExported():
			needsKey := name != "-" && !isOmitted(f) && hasOwnJSON(t)
			isService := f.Type.Kind() == reflect.Interface && f.Type.NumMethod() > 0 // such as a connection or a context
			fields = append(fields, jsonField{f.Name, usualName, reflect.TypeFor[any](), needsKey, isService || isHelper(t, f)})
		default:
			fields = append(fields, jsonField{cmp.Or(name, f.Name), usualName, f.Type, !strings.Contains(options, "omit"), false})
		}
	}
	return fields
}

// useJSONNames replaces the usual names of fields by their JSON names in a result of Plain that is meant for the type t. It reports
// whether it has found any.
func useJSONNames(value any, t reflect.Type) (found bool) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	list, _ := value.([]any)
	object, _ := value.(map[string]any)
	if len(list)+len(object) == 0 || t.Kind() == reflect.Interface || readsJSON(t) {
		return false
	}
	for _, element := range list {
		found = useJSONNames(element, elemOf(t)) || found
	}
	fields := planOf(t).jsonFields()
	for key, element := range object {
		f := cmp.Or(fields.find(key), &jsonField{name: key, typ: elemOf(t)})
		found = useJSONNames(element, f.typ) || found
		if _, isTaken := object[f.name]; !isTaken && !strings.EqualFold(f.name, key) {
			object[f.name], found = element, true
			delete(object, key)
		}
	}
	return found
}
