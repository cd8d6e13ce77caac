package etf

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// encoding/json ignores unknown keys, and knows nothing of the keys and units that a MarshalJSON method has chosen. So only
// the JSON that a value writes can tell whether it has been read correctly.

// checkWriteBack returns an error if v, which was read from text, may have lost or misread some of it. hasMethod reports whether
// the type has read the text itself, and so is responsible for its values.
func checkWriteBack(text []byte, v reflect.Value, hasMethod bool) error {
	again, err := marshalJSON(v)
	if err != nil { // the method may need data that the JSON doesn't have, so there is nothing to compare
		return nil
	}
	var read, written any
	if err := errors.Join(json.Unmarshal(text, &read), json.Unmarshal(again, &written)); err != nil {
		return jsonError(v.Type(), err)
	}
	var diff jsonDiff
	diff.compare(read, written, "")
	if diff.isChanged && !hasMethod {
		return valueErrorf("%v doesn't write the JSON that it has read; add an UnmarshalJSON method", v.Type())
	}
	if !diff.isIgnored {
		return nil
	}
	if field := unsetField(v, read); field != "" {
		return valueErrorf("the key %q is ignored, while the field %s gets no value; use etf.AsTerm if Elixir sends %v as in a call, "+
			"or else add a field for that key", diff.ignoredKey, field, v.Type())
	}
	return nil
}

// A jsonDiff describes how the JSON that a value writes differs from the JSON that it has read.
type jsonDiff struct {
	isChanged  bool // a value differs
	isIgnored  bool // a value is missing, although it isn't one that omitempty leaves out
	ignoredKey string
}

// compare adds the differences between two decoded JSON values, which belong to key.
func (d *jsonDiff) compare(read, written any, key string) {
	switch read := read.(type) {
	case nil:
	case map[string]any:
		for key, value := range read {
			other, _ := jsonMember(written, key)
			d.compare(value, other, key)
		}
	case []any:
		for i, value := range read {
			d.compare(value, jsonElement(written, i), key)
		}
	default:
		if written != nil {
			d.isChanged = d.isChanged || !isSameScalar(read, written)
		} else if !reflect.ValueOf(read).IsZero() {
			d.isIgnored, d.ignoredKey = true, max(d.ignoredKey, key) // the same key in any order of the map
		}
	}
}

// isSameScalar reports whether two JSON values mean the same. Elixir writes times and decimal numbers with more zeros than Go.
func isSameScalar(a, b any) bool {
	if a == b {
		return true
	}
	textA, textB := fmt.Sprint(a), fmt.Sprint(b)
	if timeA, err := time.Parse(time.RFC3339, textA); err == nil {
		timeB, err := time.Parse(time.RFC3339, textB)
		return err == nil && timeA.Equal(timeB)
	}
	numberA, errA := strconv.ParseFloat(textA, 64)
	numberB, errB := strconv.ParseFloat(textB, 64)
	if errA != nil || errB != nil {
		return false
	}
	isRounded := numberA != math.Trunc(numberA) && float32(numberA) == float32(numberB) // by a field of type float32
	return numberA == numberB || isRounded
}

// jsonMember returns the value of a key, if object is a JSON object that has it. Like encoding/json, it ignores case.
func jsonMember(object any, key string) (value any, ok bool) {
	members, _ := object.(map[string]any)
	if value, ok := members[key]; ok {
		return value, true
	}
	if len(members) > maxFoldedKeys {
		return nil, false
	}
	for name, value := range members {
		if strings.EqualFold(name, key) {
			return value, true
		}
	}
	return nil, false
}

// maxFoldedKeys keeps jsonMember from taking quadratic time for a large object, which is a Go map rather than a struct.
const maxFoldedKeys = 256

// jsonElement returns an element of a JSON array, or nil.
func jsonElement(array any, i int) any {
	if elements, _ := array.([]any); i < len(elements) {
		return elements[i]
	}
	return nil
}

// unsetField returns the name of an empty field in v for which the JSON value read has no key, or "".
func unsetField(v reflect.Value, read any) string {
	switch read.(type) {
	case map[string]any, []any:
	default: // a single value sets all of v
		return ""
	}
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		return unsetFieldOfStruct(v, read)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if name := unsetField(v.Index(i), jsonElement(read, i)); name != "" {
				return name
			}
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			given, _ := jsonMember(read, fmt.Sprint(key))
			if name := unsetField(value, given); name != "" {
				return name
			}
		}
	}
	return ""
}

func unsetFieldOfStruct(v reflect.Value, read any) string {
	for f, field := range v.Fields() {
		if !isVisibleToJSON(f) || f.Tag.Get("json") == "-" || isLock(f.Type) {
			continue
		}
		key := jsonTagName(f)
		given, isGiven := jsonMember(read, cmp.Or(key, f.Name))
		switch {
		case isGiven:
		case key == "" && f.Anonymous && reflect.Indirect(field).Kind() == reflect.Struct:
			given = read
		case isEmpty(field):
			return f.Name
		case field.Kind() == reflect.Struct && isPlainStruct(f.Type): // a method has set it, from keys that we don't know
			given = map[string]any{}
		}
		if name := unsetField(field, given); name != "" {
			return name
		}
	}
	return ""
}
