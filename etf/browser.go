package etf

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"ergo.services/ergo/gen"

	"gonode/internal/util/safe"
)

// With Encoder.ForJSON, a term must not reveal what a MarshalJSON method hides. The method's output can't simply be
// sent instead, because it uses different keys and formats. So the value is encoded as usual, and the term is compared with
// the JSON: parts that appear in the JSON are kept, omitted fields are removed, and masked parts are replaced by their masks.
// To detect a part that the JSON merely reformats, the filter changes that part in a copy and checks if the JSON changes too.

// withJSONFilter wraps encode so that, if Encoder.ForJSON is set, a value of type t reveals no more than its JSON does.
func withJSONFilter(t reflect.Type, encode encodeFunc) encodeFunc {
	if planOf(t).send == byMethod {
		// A pointer's MarshalETF method bypasses the element type's encoder, so apply that type's filters here.
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		encode = withoutHiddenKeys(t, encode)
	}
	if !hasOwnJSON(t) {
		return encode
	}
	return filterLikeJSON(t, encode)
}

// withoutHiddenKeys wraps encode so that, if Encoder.ForJSON is set, fields tagged json:"-" are removed from the map that
// t's MarshalETF method returns.
func withoutHiddenKeys(t reflect.Type, encode encodeFunc) encodeFunc {
	if t.Kind() != reflect.Struct {
		return encode
	}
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
			reflect.PointerTo(structOf(f.Type)).Implements(jsonMarshalerType)
	}
	return p.Implements(jsonMarshalerType) || p.Implements(textMarshalerType) && send != asText ||
		t.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(t), isNamedInJSON)
}

// A deferred encodes a value later. A convertFunc returns one if it needs the Encoder's settings, which it can't access
// itself.
type deferred func(e *Encoder, dst []byte, depth int) ([]byte, error)

// filtered is like withJSONFilter, but wraps the convertFunc that a field's tag options have selected.
func (convert convertFunc) filtered(t reflect.Type) convertFunc {
	if !hasOwnJSON(t) {
		return convert
	}
	encode := filterLikeJSON(t, convert.encode)
	return func(v reflect.Value) (any, error) {
		return deferred(func(e *Encoder, dst []byte, depth int) ([]byte, error) { return encode(e, dst, v, depth) }), nil
	}
}

func filterLikeJSON(t reflect.Type, encode encodeFunc) encodeFunc {
	canCopy := !hasResource(t)
	return func(e *Encoder, dst []byte, v reflect.Value, depth int) ([]byte, error) {
		if !e.ForJSON {
			return encode(e, dst, v, depth)
		}
		term, err := e.termOf(encode, v, depth)
		if err != nil {
			return dst, err
		}
		if isNull(term) {
			return e.append(dst, term, depth)
		}
		shown, err := jsonOf(v)
		if err != nil && (isEmpty(v) || isZero(v)) { // an unset value hides nothing, and JSON may omit it without calling the method
			return e.append(dst, term, depth)
		}
		if err != nil {
			return dst, &ValueError{What: "the JSON of " + t.String(), Err: err}
		}
		whole := jsonPart{value: v}
		if canCopy {
			isRandom := sync.OnceValue(func() bool {
				again, _ := jsonOf(v)
				return !reflect.DeepEqual(again, shown)
			})
			whole.jsonWith = func(other reflect.Value) (changed any) {
				if !isRandom() { // if the output differs on every call, comparing it is meaningless
					changed, _ = jsonOf(other)
				}
				return changed
			}
		}
		return e.append(dst, whole.filter(term, shown), depth)
	}
}

// jsonOf encodes v with encoding/json and parses the result.
func jsonOf(v reflect.Value) (shown any, err error) {
	err = safe.Recover(func() error {
		text, err := json.Marshal(addressable(v).Addr().Interface())
		if err == nil {
			shown, err = parseJSON(text)
		}
		return err
	})
	return shown, err
}

// jsonPart is a value whose JSON comes from a custom method, or a part of such a value.
type jsonPart struct {
	value reflect.Value
	// jsonWith returns the JSON that the outermost value would have if this part were replaced by other. The field is nil
	// if such a modified copy can't be made.
	jsonWith func(other reflect.Value) any
}

// isNoticed reports whether replacing p.value with other changes the JSON.
func (p jsonPart) isNoticed(other reflect.Value) bool {
	return !reflect.DeepEqual(p.jsonWith(p.value), p.jsonWith(other))
}

// field returns the jsonPart for a struct field. The path to the field must not contain a nil pointer.
func (p jsonPart) field(index []int) jsonPart {
	field := jsonPart{value: p.value.FieldByIndex(index)}
	if p.jsonWith != nil {
		field.jsonWith = func(other reflect.Value) any {
			outer := reflect.New(p.value.Type()).Elem()
			outer.Set(p.value)
			fieldAt(outer, index).Set(other)
			return p.jsonWith(outer)
		}
	}
	return field
}

// indirect follows pointers and interfaces that aren't nil.
func (p jsonPart) indirect() jsonPart {
	v := p.value
	if v.Kind() != reflect.Pointer && v.Kind() != reflect.Interface || v.IsNil() {
		return p
	}
	elem := jsonPart{value: v.Elem()}
	if p.jsonWith != nil && v.Kind() == reflect.Pointer {
		elem.jsonWith = func(other reflect.Value) any { return p.jsonWith(addressable(other).Addr()) }
	}
	return elem.indirect()
}

// filterInner is like filter, but for a nested value, whose encoder has already filtered term against the value's own JSON.
// It filters term again only if shown, which comes from the outer value's MarshalJSON, differs from that JSON.
func (p jsonPart) filterInner(term, shown any) any {
	if own, err := jsonOf(p.value); err == nil && reflect.DeepEqual(own, shown) {
		return term
	}
	return p.filter(term, shown)
}

// filter removes or masks the parts of term that don't appear in shown, which is the parsed JSON of p.value.
func (p jsonPart) filter(term, shown any) any {
	p = p.indirect()
	v, plan := p.value, planOf(p.value.Type())
	m, isMap := term.(Map)
	list, _ := term.(List)
	object, isObject := shown.(map[string]any)
	array, _ := shown.([]any)
	switch {
	case isNull(term), isEmpty(v) && (shown == nil || isEmpty(reflect.ValueOf(shown))):
		return term
	case plan.send == asOptional:
		return p.field(plan.optional.value).filterInner(term, shown)
	case plan.send == byAdapter && !p.isShown(term, shown):
		if inner, _ := plan.adapter.value(v); inner != nil {
			return jsonPart{value: reflect.ValueOf(inner)}.filterInner(term, shown)
		}
	case plan.send == byMethod && isMap && isObject && !isScalar(m.module()):
		return filterPairs(m, object)
	case plan.send != byKind:
	case v.Kind() == reflect.Struct && isMap && !isScalar(m.module()):
		if m = p.filterFields(m, shown); len(m) > 0 || isObject {
			return m
		}
		return shown
	case v.Kind() == reflect.Map && v.Type().Key().Kind() == reflect.String && isMap && isObject && len(object) == len(m):
		for i, pair := range m {
			key := displayText(pair.Key)
			value := v.MapIndex(reflect.ValueOf(key).Convert(v.Type().Key()))
			if _, ok := object[key]; !ok || !value.IsValid() {
				return shown
			}
			m[i].Value = jsonPart{value: value}.filterInner(pair.Value, object[key])
		}
		return m
	case len(list) > 0 && len(list) == len(array) && v.Kind() != reflect.Map:
		for i := range list {
			list[i] = jsonPart{value: v.Index(i)}.filterInner(list[i], array[i])
		}
		return list
	}
	if p.isShown(term, shown) {
		return term
	}
	return shown
}

// filterFields filters the map that encodes a struct. MarshalJSON may have renamed, moved or combined the fields.
func (p jsonPart) filterFields(m Map, shown any) Map {
	info, _ := structInfoOf(p.value.Type())
	object, isObject := shown.(map[string]any)
	var kept Map
	for _, pair := range m {
		name := displayText(pair.Key)
		i := info.find(name)
		if i < 0 { // __struct__, or a key from the field tagged "rest"
			if pair.Key == any(structKey) && isObject || textsOf(shown).contain(List{[]byte(name), pair.Value}) {
				kept = append(kept, pair)
			}
			continue
		}
		f := &info.fields[i]
		field := p.field(f.index)
		names := []string{f.jsonName, f.goName, name, strings.ToLower(f.goName[:1]) + f.goName[1:]}
		if n := slices.IndexFunc(names, func(name string) bool { _, ok := object[name]; return ok }); n >= 0 {
			kept = append(kept, Pair{pair.Key, field.filterInner(pair.Value, object[names[n]])})
		} else if term, ok := field.filterMoved(pair.Value, shown); ok {
			kept = append(kept, Pair{pair.Key, term})
		}
	}
	return kept
}

// filterMoved filters a field that has no key of its own in shown, and reports whether it may be sent. Finding its value in
// the JSON isn't enough, because another field may have the same value. It must be in a part that changes with the field.
func (p jsonPart) filterMoved(term, shown any) (any, bool) {
	if p.jsonWith == nil {
		return nil, false
	}
	other := reflect.New(p.value.Type()).Elem()
	if isEmpty(p.value) {
		fill(other)
	}
	with, without := p.jsonWith(p.value), p.jsonWith(other)
	_, isObject := shown.(map[string]any)
	m, isMap := term.(Map)
	switch inner := p.indirect(); {
	case reflect.DeepEqual(with, without):
		return nil, false
	case isEmpty(p.value) && isObject: // it was omitted only because it is empty
		return term, true
	case !p.isShown(term, shown):
		return nil, false
	case !hasFields(term):
		return term, p.isShown(term, changes(with, without))
	case p.isIn(shown):
		return term, true
	case isMap && inner.value.Kind() == reflect.Struct && planOf(inner.value.Type()).send == byKind:
		m = inner.filterFields(m, []any{shown}) // the keys of shown belong to the outer struct
		return m, len(m) > 0
	}
	return nil, false
}

// hasFields reports whether term is or contains the map of a struct.
func hasFields(term any) bool {
	if m, ok := term.(Map); ok && !isScalar(m.module()) {
		return slices.ContainsFunc(m, func(p Pair) bool { return reflect.TypeOf(p.Key) == atomType || hasFields(p.Value) })
	}
	list, _ := term.(List)
	return slices.ContainsFunc(list, hasFields)
}

// changes returns the parts of the JSON a that are different in the JSON b.
func changes(a, b any) (parts []any) {
	objectA, _ := a.(map[string]any)
	objectB, _ := b.(map[string]any)
	arrayA, _ := a.([]any)
	arrayB, _ := b.([]any)
	if reflect.DeepEqual(a, b) {
		return nil
	}
	if len(objectB) == 0 && (len(arrayB) == 0 || len(arrayA) != len(arrayB)) || objectA == nil && arrayA == nil {
		return []any{a}
	}
	for key, value := range objectA {
		if other, ok := objectB[key]; ok {
			parts = append(parts, changes(value, other)...)
		} else {
			parts = append(parts, key, value)
		}
	}
	for i := range min(len(arrayA), len(arrayB)) {
		parts = append(parts, changes(arrayA[i], arrayB[i])...)
	}
	return parts
}

// filterPairs filters the map from a MarshalETF method, whose keys needn't match the struct's fields.
func filterPairs(m Map, object map[string]any) (kept Map) {
	byName := make(map[string]any)
	for key, value := range object {
		byName[snakeCase(key)] = value
	}
	for _, pair := range m {
		switch shown, hasKey := byName[snakeCase(displayText(pair.Key))]; {
		case hasKey && !textsOf(shown).contain(pair.Value):
			kept = append(kept, Pair{pair.Key, shown})
		case hasKey, pair.Key == any(structKey):
			kept = append(kept, pair)
		}
	}
	return kept
}

// isIn reports whether the value's own JSON is a part of shown.
func (p jsonPart) isIn(shown any) bool {
	own, err := jsonOf(p.value)
	return err == nil && containsJSON(shown, func(x any) bool { return reflect.DeepEqual(x, own) })
}

// isShown reports whether the JSON contains the value, possibly in another format.
func (p jsonPart) isShown(term, shown any) bool {
	if p.indirect().isObfuscated() {
		return false
	}
	isOwn := !hasOwnJSON(p.indirect().value.Type()) && p.isIn(shown)
	return isOwn || textsOf(shown).contain(term) || p.indirect().isDistinguished()
}

// isObfuscated reports whether the JSON disguises a number, for example as a hashid. It compares the JSON for two test
// numbers, both too large to be enum values. It returns true if the outputs differ, but not by the number's digits (as in
// "$12.50") or by a time. Integers narrower than 32 bits can't hold the test numbers, so they are assumed to be enums.
func (p jsonPart) isObfuscated() bool {
	const first, second = 1<<22 + 37, 1<<23 + 37 // equal low bits, so that a bitmask type prints the same flag names
	v := p.value
	if isWrapper(v.Type()) {
		return p.field([]int{0}).isObfuscated()
	}
	if p.jsonWith == nil || !v.CanInt() && !v.CanUint() && !v.CanFloat() || planOf(v.Type()).send != byKind {
		return false
	}
	textsWith := func(n int) jsonTexts { return textsOf(p.jsonWith(reflect.ValueOf(n).Convert(v.Type()))) }
	before, hasChanged := textsWith(first), false
	for text := range textsWith(second) {
		if before[text] {
			continue
		}
		digits := strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsDigit(r) }), "")
		_, err := time.ParseDuration(text)
		isTime := err == nil || strings.Contains(text, "1970") // as Unix times, both numbers fall in 1970
		if isTime || strings.Contains(digits, strconv.Itoa(second)) {
			return false
		}
		hasChanged = true
	}
	return hasChanged
}

// isWrapper reports whether t is a struct such as sql.NullInt64, which is sent as the value in its first field.
func isWrapper(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.NumField() > 0 && t.Field(0).IsExported() && planOf(t).send != byKind
}

// isDistinguished reports whether replacing p.value with any of its neighbors always changes the JSON. That is true for
// an enum that is encoded as its name, but not for a redacted or rounded value.
func (p jsonPart) isDistinguished() bool {
	if p.jsonWith == nil {
		return false
	}
	others, key := neighbors(p.value), KeyOf(p.value.Interface())
	others = slices.DeleteFunc(others, func(other reflect.Value) bool { return KeyOf(other.Interface()) == key })
	return len(others) > 0 && !slices.ContainsFunc(others, func(other reflect.Value) bool { return !p.isNoticed(other) })
}

// neighbors returns values that differ from v in one digit, or in one part of a time.
func neighbors(v reflect.Value) (others []reflect.Value) {
	add := func(other any) { others = append(others, reflect.ValueOf(other).Convert(v.Type())) }
	switch t := v.Type(); {
	case t == timeType:
		for _, step := range []time.Duration{time.Second, -time.Second, 24 * time.Hour, 366 * 24 * time.Hour} {
			add(v.Interface().(time.Time).Add(step))
		}
	case v.CanInt(), v.CanUint():
		n := v.Convert(reflect.TypeFor[int64]()).Int()
		for step := int64(1); step == 1 || step < 1e18 && n/step != 0; step *= 10 {
			if add(n + step); n != 0 {
				add(n - step)
			}
		}
	case v.CanFloat():
		add(v.Float() * 1.000001)
	case t.Kind() == reflect.Bool:
		add(!v.Bool())
	case isWrapper(t):
		for _, inner := range neighbors(v.Field(0)) {
			outer := reflect.New(t).Elem()
			outer.Set(v)
			outer.Field(0).Set(inner)
			others = append(others, outer)
		}
	}
	return others
}

// jsonTexts is the set of all keys, strings, numbers and booleans in a JSON value, each as a string.
type jsonTexts map[string]bool

func textsOf(shown any) jsonTexts {
	texts := make(jsonTexts)
	containsJSON(shown, func(x any) bool {
		switch x.(type) {
		case string, json.Number, bool:
			texts[fmt.Sprint(x)] = true
		}
		return false
	})
	return texts
}

// contain reports whether every string, number and boolean in term occurs in texts, either alone or as whole words
// within a longer string.
func (texts jsonTexts) contain(term any) bool {
	isMissing := func(term any) bool { return !texts.contain(term) }
	switch t := term.(type) {
	case List:
		return !slices.ContainsFunc(t, isMissing)
	case Map:
		if !isScalar(t.module()) {
			return !slices.ContainsFunc(t, func(p Pair) bool {
				_, isField := p.Key.(gen.Atom)
				return !isField && isMissing(p.Key) || isMissing(p.Value)
			})
		}
	}
	text, ok := scalarText(term)
	if isNull(term) || ok && texts[text] {
		return true
	}
	_, isNumber := parseDecimal(text)
	for other := range texts {
		if isNumber {
			if _, isOtherNumber := parseDecimal(other); isOtherNumber {
				if !differs(text, other) {
					return true
				}
				continue
			}
		}
		if text != "" && strings.Contains(other, text) && strings.Contains(words(other), words(text)) {
			return true
		}
	}
	return false
}

// words returns the words and numbers in s, separated and surrounded by spaces.
func words(s string) string {
	return " " + strings.Join(strings.FieldsFunc(s, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }), " ") + " "
}

// containsJSON reports whether matches returns true for shown or for any key or value nested in it.
func containsJSON(shown any, matches func(any) bool) bool {
	switch x := shown.(type) {
	case []any:
		if slices.ContainsFunc(x, func(elem any) bool { return containsJSON(elem, matches) }) {
			return true
		}
	case map[string]any:
		for key, value := range x {
			if matches(key) || containsJSON(value, matches) {
				return true
			}
		}
	}
	return matches(shown)
}
