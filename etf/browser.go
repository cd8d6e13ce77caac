package etf

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"ergo.services/ergo/gen"

	"gonode/internal/util/safe"
)

// With Encoder.ForJSON, a term must not reveal what a MarshalJSON method hides. The method's output can't simply be
// sent instead, because it uses different keys and formats. So the value is encoded as usual, and the term is compared with
// the JSON: parts that appear in the JSON are kept, omitted fields are removed, and masked parts are replaced by their masks.
// To detect a part that the JSON merely reformats, the filter changes that part in a copy and checks if the JSON changes too.
// All of this is an inference, and programs depend on its results, so it should not be extended.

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
	return withRewrite(encode, func(_ *Encoder, _ reflect.Value, term any) (any, error) {
		if m, ok := term.(Map); ok {
			term = slices.DeleteFunc(m, func(p Pair) bool { return hidden[snakeCase(displayText(p.Key))] })
		}
		return term, nil
	})
}

// withRewrite wraps encode so that, if Encoder.ForJSON is set, the term of a value is passed through rewrite.
func withRewrite(encode encodeFunc, rewrite func(e *Encoder, v reflect.Value, term any) (any, error)) encodeFunc {
	return func(e *Encoder, dst []byte, v reflect.Value, depth int) ([]byte, error) {
		if !e.ForJSON {
			return encode(e, dst, v, depth)
		}
		term, err := e.termOf(encode, v, depth)
		if err == nil && !isNull(term) {
			term, err = rewrite(e, v, term)
		}
		if err != nil {
			return dst, err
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
			hasJSONMethod(reflect.PointerTo(structOf(f.Type)), jsonMarshalerType)
	}
	usesText := hasJSONMethod(p, textMarshalerType) && send != asText
	if hasJSONMethod(p, jsonMarshalerType) || usesText {
		return true
	}
	return t.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(t), isNamedInJSON)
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
	return withRewrite(encode, func(e *Encoder, v reflect.Value, term any) (any, error) {
		shown, err := jsonOf(v)
		if err != nil && (isEmpty(v) || isZero(v)) { // an unset value hides nothing, and JSON may omit it without calling the method
			return term, nil
		}
		if err != nil {
			return nil, &ValueError{What: "the JSON of " + t.String(), Err: err}
		}
		var dropped []string
		whole := jsonPart{value: v, findings: make(map[string]bool), dropped: &dropped}
		if canCopy {
			whole.jsonWith = func(other reflect.Value) any {
				changed, _ := jsonOf(other)
				return changed
			}
			whole.isStable = sync.OnceValue(func() bool { return reflect.DeepEqual(whole.jsonWith(copyOf(v)), shown) })
		}
		term = whole.filter(term, shown)
		if len(dropped) > 0 && e.Dropped != nil {
			slices.Sort(dropped)
			e.Dropped(t, slices.Compact(dropped))
		}
		return term, nil
	})
}

// jsonOf encodes v with encoding/json and parses the result.
func jsonOf(v reflect.Value) (shown any, err error) {
	switch t := v.Type(); {
	case t == stringType && utf8.ValidString(v.String()):
		return v.String(), nil
	case v.CanInt() && t.PkgPath() == "":
		return json.Number(strconv.FormatInt(v.Int(), 10)), nil
	}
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
	path  string // the same for corresponding parts of a collection's elements
	key   string // the key of the innermost element's row
	trial *trial // made when it is first needed

	// jsonWith returns the JSON that the outermost value would have if this part were replaced by other. It is nil if no
	// modified copy can be made.
	jsonWith func(other reflect.Value) any

	// isStrict is set inside elements, interfaces and partly hidden structs that were moved. There, a part with its own key
	// keeps the format of the JSON, and any other part is only sent if the JSON contains its value.
	isStrict bool

	isStable func() bool     // false if the JSON is random, or depends on a pointer's identity
	findings map[string]bool // shared by all parts; see ask
	dropped  *[]string       // collects the fields that are omitted although the JSON may show them
}

// canTry reports whether a change of the JSON is evidence that it shows p.value in another format.
func (p jsonPart) canTry() bool { return !p.isStrict && p.jsonWith != nil && p.isStable() }

// inner returns the jsonPart for a value inside p.value. replace returns a copy of p.value with another such value.
func (p jsonPart) inner(v reflect.Value, name string, replace func(other reflect.Value) reflect.Value) jsonPart {
	inner := p
	inner.value = v
	inner.path += "/" + name
	inner.trial = new(trial)
	if p.jsonWith != nil {
		inner.jsonWith = func(other reflect.Value) any { return p.jsonWith(replace(other)) }
	}
	return inner
}

// field returns the jsonPart for a struct field. The path to the field must not contain a nil pointer.
func (p jsonPart) field(name string, index []int) jsonPart {
	return p.inner(p.value.FieldByIndex(index), name, func(other reflect.Value) reflect.Value {
		outer := copyOf(p.value)
		fieldAt(outer, index).Set(other)
		return outer
	})
}

// indirect follows pointers and interfaces that aren't nil.
func (p jsonPart) indirect() jsonPart {
	switch v := p.value; {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		return p.inner(v.Elem(), "*", func(other reflect.Value) reflect.Value { return addressable(other).Addr() }).indirect()
	case v.Kind() == reflect.Interface && !v.IsNil():
		p.isStrict = true
		if hasResource(v.Elem().Type()) {
			p.jsonWith = nil
		}
		return p.inner(v.Elem(), v.Elem().Type().String(), copyOf).indirect()
	}
	return p
}

func copyOf(v reflect.Value) reflect.Value {
	other := reflect.New(v.Type()).Elem()
	other.Set(v)
	return other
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
	plan := planOf(p.value.Type())
	m, isMap := term.(Map)
	isRecord := isMap && !isScalar(m.module())
	object, isObject := shown.(map[string]any)
	showsNothing := shown == nil || isEmpty(reflect.ValueOf(shown))
	switch {
	case isNull(term), isEmpty(p.value) && showsNothing:
		return term
	case plan.send == asOptional:
		return p.field("value", plan.optional.value).filterInner(term, shown)
	case plan.send == byAdapter && !p.isShown(term, shown):
		if inner, _ := plan.adapter.value(p.value); inner != nil {
			p.value, p.jsonWith = reflect.ValueOf(inner), nil
			return p.filterInner(term, shown)
		}
	case plan.send == byMethod && isRecord && isObject:
		return p.filterPairs(m, object)
	case plan.send != byKind:
	case p.value.Kind() == reflect.Struct && isRecord:
		return p.filterStruct(m, shown)
	case hasRowForEach(p.value, term, shown):
		if kept := p.filterElements(term, shown); kept != nil {
			return kept
		}
		return shown
	case hasFields(term) && !p.isUnchangedIn(shown): // a collection that was regrouped
		if hasExtraValues(term, shown) || p.hasIgnoredField(term) {
			return shown
		}
	}
	if p.isShown(term, shown) {
		return term
	}
	return shown
}

// drop records that a field of p.value is omitted, although the JSON may show it.
func (p jsonPart) drop(field string) {
	*p.dropped = append(*p.dropped, cmp.Or(p.value.Type().Name(), "struct")+"."+field)
}

// filterStruct filters the map that encodes a struct, or replaces it if the JSON is something else, such as a name or a pair.
func (p jsonPart) filterStruct(m Map, shown any) any {
	if object, isObject := shown.(map[string]any); isObject {
		return p.filterFields(m, object, shown)
	}
	if p.isStrict {
		return shown
	}
	before := len(*p.dropped)
	if kept := p.filterFields(m, nil, shown); len(kept) > 0 {
		return kept
	}
	*p.dropped = (*p.dropped)[:before] // the JSON is sent instead, so nothing is lost
	return shown
}

// filterFields filters the map that encodes a struct. A field is looked up in ownKeys. If it isn't there, MarshalJSON may have
// renamed or moved it, or combined it with others.
func (p jsonPart) filterFields(m Map, ownKeys map[string]any, shown any) Map {
	info, _ := structInfoOf(p.value.Type())
	_, isObject := shown.(map[string]any)
	var kept Map
	for _, pair := range m {
		name := displayText(pair.Key)
		i := info.find(name)
		if i < 0 { // __struct__, or a key from the field tagged "rest"
			isModule := pair.Key == any(structKey)
			if isModule && isObject || textsOf(shown).contain(List{[]byte(name), pair.Value}) {
				kept = append(kept, pair)
			} else if !isModule {
				p.drop(name)
			}
			continue
		}
		f := &info.fields[i]
		field := p.field(f.goName, f.index)
		names := []string{f.jsonName, f.goName, name, strings.ToLower(f.goName[:1]) + f.goName[1:]}
		if n := slices.IndexFunc(names, func(name string) bool { _, ok := ownKeys[name]; return ok }); n >= 0 {
			kept = append(kept, Pair{pair.Key, field.filterInner(pair.Value, ownKeys[names[n]])})
		} else if term := field.filterMoved(pair.Value, shown); term != nil {
			kept = append(kept, Pair{pair.Key, term})
		} else if !field.isIgnored() {
			p.drop(f.goName)
		}
	}
	return kept
}

func isBoolean(term any) bool { return term == any(atomTrue) || term == any(atomFalse) }

// hasFields reports whether term is or contains the map of a struct.
func hasFields(term any) bool {
	if m, ok := term.(Map); ok && !isScalar(m.module()) {
		return slices.ContainsFunc(m, func(p Pair) bool { return reflect.TypeOf(p.Key) == atomType || hasFields(p.Value) })
	}
	list, _ := term.(List)
	return slices.ContainsFunc(list, hasFields)
}

// filterPairs filters the map from a MarshalETF method, whose keys needn't match the struct's fields.
func (p jsonPart) filterPairs(m Map, object map[string]any) (kept Map) {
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
		default:
			p.drop(displayText(pair.Key))
		}
	}
	return kept
}

// isIn reports whether the value's own JSON is a part of shown.
func (p jsonPart) isIn(shown any) bool {
	own, err := jsonOf(p.value)
	return err == nil && slices.ContainsFunc(partsOf(shown), func(m jsonMember) bool { return reflect.DeepEqual(m.value, own) })
}

// isUnchangedIn is like isIn, but returns false if the value's own JSON comes from a custom method.
func (p jsonPart) isUnchangedIn(shown any) bool {
	return !hasOwnJSON(p.indirect().value.Type()) && p.isIn(shown)
}

// isShown reports whether the JSON contains the value, possibly in another format.
func (p jsonPart) isShown(term, shown any) bool {
	if p.indirect().isObfuscated() {
		return false
	}
	return p.isUnchangedIn(shown) || textsOf(shown).contain(term) || p.indirect().isDistinguished()
}

// isObfuscated reports whether the JSON disguises a number, for example as a hashid. It compares the JSON for two test
// numbers, both too large to be enum values. It returns true if the outputs differ, but not by the number's digits (as in
// "$12.50") or by a time. Integers narrower than 32 bits can't hold the test numbers, so they are assumed to be enums.
func (p jsonPart) isObfuscated() bool {
	const first, second = 1<<22 + 37, 1<<23 + 37 // equal low bits, so that a bitmask type prints the same flag names
	v := p.value
	if isWrapper(v.Type()) {
		return p.field("value", []int{0}).isObfuscated()
	}
	isNumber := v.CanInt() || v.CanUint() || v.CanFloat()
	if !isNumber || planOf(v.Type()).send != byKind || !p.canTry() {
		return false
	}
	textsWith := func(n int) jsonTexts { return textsOf(p.jsonWith(reflect.ValueOf(n).Convert(v.Type()))) }
	before, hasChanged := textsWith(first), false
	for text := range textsWith(second) {
		if before[text] > 0 {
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
	if !p.canTry() {
		return false
	}
	key, with := KeyOf(p.value.Interface()), p.jsonWith(p.value)
	others := slices.DeleteFunc(neighbors(p.value), func(other reflect.Value) bool { return KeyOf(other.Interface()) == key })
	isUnnoticed := func(other reflect.Value) bool { return reflect.DeepEqual(with, p.jsonWith(other)) }
	return len(others) > 0 && !slices.ContainsFunc(others, isUnnoticed)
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

// jsonTexts counts the keys, strings, numbers and booleans in a JSON value, each as a string.
type jsonTexts map[string]int

func textsOf(shown any) jsonTexts {
	texts := make(jsonTexts)
	for _, m := range partsOf(shown) {
		if m.key != "" {
			texts[m.key]++
		}
		switch x := m.value.(type) {
		case string:
			texts[x]++
		case json.Number, bool:
			texts[fmt.Sprint(x)]++
		}
	}
	return texts
}

// contain reports whether every string, number and boolean in term occurs in texts, either alone or as whole words
// within a longer string.
func (texts jsonTexts) contain(term any) bool {
	index := sync.OnceValue(texts.index)
	return !slices.ContainsFunc(leavesOf(term), func(leaf any) bool {
		text, ok := scalarText(leaf)
		if isNull(leaf) || ok && texts[text] > 0 {
			return false
		}
		if number, ok := parseDecimal(text); ok && index()[number.normalized()] != nil {
			return false
		}
		word := slices.MinFunc(strings.Split(strings.TrimSpace(words(text)), " "), func(a, b string) int {
			return len(index()[a]) - len(index()[b])
		})
		return text == "" || !slices.ContainsFunc(index()[word], func(other string) bool {
			return strings.Contains(other, text) && strings.Contains(words(other), words(text))
		})
	})
}

// index lists the numbers by their normalized value, and the other texts by each of their words.
func (texts jsonTexts) index() map[any][]string {
	index := make(map[any][]string)
	for text := range texts {
		if number, ok := parseDecimal(text); ok {
			index[number.normalized()] = []string{text}
			continue
		}
		for word := range strings.SplitSeq(strings.TrimSpace(words(text)), " ") {
			index[word] = append(index[word], text)
		}
	}
	return index
}

// leavesOf returns the single values in a term, including the keys of maps, but not the names of fields.
func leavesOf(term any) (leaves []any) {
	list, isList := term.(List)
	m, isMap := term.(Map)
	if !isList && (!isMap || isScalar(m.module())) {
		return []any{term}
	}
	for _, elem := range list {
		leaves = append(leaves, leavesOf(elem)...)
	}
	for _, p := range m {
		if _, isField := p.Key.(gen.Atom); !isField && p.Key != nil {
			leaves = append(leaves, leavesOf(p.Key)...)
		}
		leaves = append(leaves, leavesOf(p.Value)...)
	}
	return leaves
}

// words returns the words and numbers in s, separated and surrounded by spaces.
func words(s string) string {
	return " " + strings.Join(strings.FieldsFunc(s, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }), " ") + " "
}

// partsOf returns a JSON value and all values in it, from the outside in.
func partsOf(shown any) []jsonMember {
	parts := []jsonMember{{value: shown}}
	for i := 0; i < len(parts); i++ {
		object, _ := parts[i].value.(map[string]any)
		for key, value := range object {
			parts = append(parts, jsonMember{key, value})
		}
		array, _ := parts[i].value.([]any)
		for _, row := range array {
			parts = append(parts, jsonMember{value: row})
		}
	}
	return parts
}

// A jsonMember is a value and its key, which is empty for the outermost value and for the rows of an array.
type jsonMember struct {
	key   string
	value any
}
