package etf

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// encoding/json silently ignores the keys that it doesn't know. This file keeps FromJSON from losing data in that way.

// isErlangForm reports whether a term with string keys, such as a browser's parameters, has the usual names of the struct t, and
// can't be its JSON. A map with a key that only the JSON has is still JSON, because an earlier version of t may have written it.
func isErlangForm(term any, t reflect.Type) bool {
	m, isMap := term.(Map)
	if !isMap || t.Kind() != reflect.Struct {
		return false
	}
	info, err := structInfoOf(t)
	if err != nil {
		return false
	}
	zero, _ := jsonOf(reflect.New(t).Elem()) // if the method fails, it writes no key
	lacking, _ := zero.(map[string]any)
	fields := jsonFieldsOf(t, nil)
	hasUsualName, isNoJSON := false, false
	for _, p := range m {
		key := plainKey(p.Key)
		isUsualName := info.match(key) >= 0
		hasUsualName = hasUsualName || isUsualName
		if !hasStringKey(p) {
			continue
		}
		_, isWritten := lacking[key]
		if !isUsualName && (isWritten || slices.ContainsFunc(fields, func(f jsonField) bool { return f.hasName(key) && !f.isPrivate })) {
			return false
		}
		delete(lacking, key)
		ignoresTag := !isWritten && slices.ContainsFunc(fields, func(f jsonField) bool { return f.isRenamedFrom(key) })
		isNoJSON = isNoJSON || ignoresTag || hasAtomKeys(p.Value)
	}
	return hasUsualName && (len(lacking) > 0 || isNoJSON)
}

// hasAtomKeys reports whether term contains a map with another key than a string, such as an Elixir struct.
func hasAtomKeys(term any) bool {
	switch term := term.(type) {
	case List:
		return slices.ContainsFunc(term, hasAtomKeys)
	case Map:
		return slices.ContainsFunc(term, func(p Pair) bool { return !hasStringKey(p) || hasAtomKeys(p.Value) })
	}
	return false
}

// matchKeys prepares the result of Plain for being stored in a value of type t by encoding/json. It renames the keys that are the
// usual names of fields, and returns an error if data would be lost.
func matchKeys(value any, t reflect.Type) error {
	if readsJSON(t) {
		return nil
	}
	list, _ := value.([]any)
	object, isObject := value.(map[string]any)
	switch t.Kind() {
	case reflect.Pointer:
		return matchKeys(value, t.Elem())
	case reflect.Slice, reflect.Array:
		for i, element := range list {
			if err := matchKeys(element, t.Elem()); err != nil {
				return withPath(err, index(i))
			}
		}
	case reflect.Map:
		for key, element := range object {
			if err := matchKeys(element, t.Elem()); err != nil {
				return withPath(err, index(key))
			}
		}
	case reflect.Struct:
		if isObject {
			return matchFields(object, t)
		}
	}
	return nil
}

// matchFields implements matchKeys for the struct t.
func matchFields(object map[string]any, t reflect.Type) error {
	fields := jsonFieldsOf(t, nil)
	var unknown []string
	for _, key := range slices.Sorted(maps.Keys(object)) {
		value := object[key]
		i := slices.IndexFunc(fields, func(f jsonField) bool { return f.hasName(key) })
		if i < 0 {
			i = slices.IndexFunc(fields, func(f jsonField) bool { return f.canTake(key, object) })
			if i < 0 {
				unknown = append(unknown, key)
				continue
			}
			delete(object, key)
			object[fields[i].name] = value
		}
		if fields[i].isPrivate {
			delete(object, key)
			continue
		}
		fields[i].isExplained = true
		if err := matchKeys(value, fields[i].typ); err != nil {
			return withPath(err, key)
		}
	}
	lacksField := slices.ContainsFunc(fields, func(f jsonField) bool { return f.mayHaveKeyAmong(unknown) })
	if len(unknown) == 0 || !lacksField || !hasOwnJSON(t) {
		return nil
	}
	return checkUnknownKeys(object, unknown, t)
}

// checkUnknownKeys returns an error if a key that sets no field of the struct t carries data of its own. A key that MarshalJSON
// computes from the others doesn't, and neither does one that only an Erlang node sends.
func checkUnknownKeys(object map[string]any, unknown []string, t reflect.Type) error {
	v := reflect.New(t).Elem()
	if err := unmarshalPlain(object, v); err != nil {
		return err
	}
	written, _ := jsonOf(v) // if the method fails, it writes no key
	again, _ := written.(map[string]any)
	hasOnlyUnknown := len(unknown) == len(object)
	for _, key := range unknown {
		value, isWritten := again[key]
		if !isWritten && !hasOnlyUnknown {
			continue
		}
		if !isSameJSON(value, object[key]) {
			return valueErrorf("%v has no field for the key %q of its JSON; tag a field json:%[2]q, or add an UnmarshalJSON method", t, key)
		}
	}
	return nil
}

// isSameJSON reports whether two values have the same JSON, apart from how numbers are written.
func isSameJSON(a, b any) bool {
	normalize := func(value any) (normal any) {
		text, _ := json.Marshal(value) // unmarshalPlain or jsonOf has already encoded it
		_ = json.Unmarshal(text, &normal)
		return normal
	}
	return reflect.DeepEqual(normalize(a), normalize(b))
}

// A jsonField is a field whose data a MarshalJSON method may write.
type jsonField struct {
	name      string // the key from which encoding/json sets it; empty if it is unexported or tagged json:"-"
	usualName string // its key in a term; empty if it is unexported
	typ       reflect.Type

	isTagged    bool // a json tag has the name
	isPrivate   bool // it is tagged etf:"-", so it must not be set
	isExplained bool // the object has its key, or its tag allows the key to be omitted
}

// hasName reports whether encoding/json sets the field from a key.
func (f jsonField) hasName(key string) bool { return f.name != "" && strings.EqualFold(f.name, key) }

// isRenamedFrom reports whether key is the usual name of the field, and its json tag gives it another one.
func (f jsonField) isRenamedFrom(key string) bool {
	return f.isTagged && f.usualName == key && !f.hasName(key)
}

// canTake reports whether key is the usual name of the field, and the object doesn't have its JSON name too.
func (f jsonField) canTake(key string, object map[string]any) bool {
	_, hasName := object[f.name]
	return f.name != "" && f.usualName == key && !hasName
}

// mayHaveKeyAmong reports whether MarshalJSON may have written the field under one of the keys. A field that is tagged json:"-" is
// meant to stay behind, unless a key has its name.
func (f jsonField) mayHaveKeyAmong(keys []string) bool {
	if isHidden := f.name == "" && f.usualName != ""; isHidden {
		return slices.ContainsFunc(keys, func(key string) bool { return snakeCase(key) == f.usualName })
	}
	return !f.isExplained
}

// jsonFieldsOf returns the fields of the struct t, followed by those of its embedded structs. outer lists the structs that embed t.
func jsonFieldsOf(t reflect.Type, outer []reflect.Type) []jsonField {
	if slices.Contains(outer, t) {
		return nil
	}
	var own, promoted []jsonField
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		usualName, _, _ := strings.Cut(f.Tag.Get("etf"), ",")
		switch {
		case f.Name == "_", isLock(f.Type):
		case isPrivate(f):
			own = append(own, jsonField{name: cmp.Or(name, f.Name), isPrivate: true, isExplained: true})
		case f.Anonymous && name == "" && structOf(f.Type) != nil:
			promoted = append(promoted, jsonFieldsOf(structOf(f.Type), append(outer, t))...)
		case !f.IsExported():
			own = append(own, jsonField{})
		case f.Tag.Get("json") == "-":
			own = append(own, jsonField{usualName: snakeCase(f.Name)})
		default:
			own = append(own, jsonField{
				name:        cmp.Or(name, f.Name),
				usualName:   cmp.Or(usualName, snakeCase(f.Name)),
				typ:         f.Type,
				isTagged:    name != "",
				isExplained: strings.Contains(options, "omitempty") || strings.Contains(options, "omitzero"),
			})
		}
	}
	return append(own, promoted...)
}
