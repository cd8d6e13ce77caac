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
		var dropped []string
		whole := jsonPart{value: v, scope: shown, dropped: &dropped}
		if canCopy {
			whole.try = memoized(func(e edit) (any, bool) {
				edited, _ := jsonOf(editedCopy(v, e.apply))
				return edited, false
			})
		}
		if term = whole.filter(term, shown); len(dropped) > 0 && e.Dropped != nil {
			slices.Sort(dropped)
			e.Dropped(t, slices.Compact(dropped))
		}
		return e.append(dst, term, depth)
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
	scope any   // the JSON of the outermost value, or the rows of the innermost element; see filterElements
	path  []any // the position of the part's JSON in scope
	try   trial // nil if no edited copy can be made

	keepsJSON bool      // inside an element or an interface, where a reformatted value with its own key keeps the JSON's format
	dropped   *[]string // collects the fields that are omitted although the JSON may show them
}

// An edit changes a value in place. Edits with the same name make the same change.
type edit struct {
	name  string
	apply func(reflect.Value)

	checkOthers bool // also find out whether editing an element changes the JSON of other elements
}

// A trial edits a part in a copy of the outermost value, and returns the part's scope in the JSON of that copy. elsewhere
// reports that the edit changes only JSON outside of a collection, or that it changes the rows of other elements.
type trial func(edit) (scope any, elsewhere bool)

// memoized returns a trial that makes each edit only once.
func memoized(try trial) trial {
	results := make(map[string]func() (any, bool))
	return func(e edit) (any, bool) {
		if results[e.name] == nil {
			results[e.name] = sync.OnceValues(func() (any, bool) { return try(e) })
		}
		return results[e.name]()
	}
}

// canTry reports whether trials are meaningful. They aren't if the JSON is random, or depends on a pointer's identity.
func (p jsonPart) canTry() bool {
	return p.try != nil && !p.isNoticed(edit{apply: func(reflect.Value) {}})
}

// isNoticed reports whether an edit changes the JSON.
func (p jsonPart) isNoticed(e edit) bool {
	scope, _ := p.try(e)
	return !reflect.DeepEqual(scope, p.scope)
}

// inner returns the jsonPart for a value inside p.value. Given a copy of p.value, reach applies an edit to that value.
func (p jsonPart) inner(v reflect.Value, name string, reach func(outer reflect.Value, apply func(reflect.Value))) jsonPart {
	inner := p
	if inner.value = v; p.try != nil {
		inner.try = func(e edit) (any, bool) {
			return p.try(edit{name + "/" + e.name, func(outer reflect.Value) { reach(outer, e.apply) }, e.checkOthers})
		}
	}
	return inner
}

// field returns the jsonPart for a struct field. The path to the field must not contain a nil pointer.
func (p jsonPart) field(index []int) jsonPart {
	return p.inner(p.value.FieldByIndex(index), fmt.Sprint(index), func(outer reflect.Value, apply func(reflect.Value)) {
		apply(fieldAt(outer, index))
	})
}

// indirect follows pointers and interfaces that aren't nil.
func (p jsonPart) indirect() jsonPart {
	v := p.value
	if v.Kind() != reflect.Pointer && v.Kind() != reflect.Interface || v.IsNil() {
		return p
	}
	t := v.Elem().Type()
	if v.Kind() == reflect.Interface {
		if p.keepsJSON = true; hasResource(t) {
			p.try = nil
		}
	}
	return p.inner(v.Elem(), fmt.Sprintf("%p", t), func(outer reflect.Value, apply func(reflect.Value)) {
		if !outer.IsNil() && outer.Elem().Type() == t { // other elements of a collection may hold other types
			editElements(outer, apply)
		}
	}).indirect()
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
	asWhole := p
	if p.keepsJSON {
		asWhole.try = nil
	}
	before := len(*p.dropped)
	switch {
	case isNull(term), isEmpty(v) && (shown == nil || isEmpty(reflect.ValueOf(shown))):
		return term
	case plan.send == asOptional:
		return p.field(plan.optional.value).filterInner(term, shown)
	case plan.send == byAdapter && !asWhole.isShown(term, shown):
		if inner, _ := plan.adapter.value(v); inner != nil {
			p.value, p.try = reflect.ValueOf(inner), nil
			return p.filterInner(term, shown)
		}
	case plan.send == byMethod && isMap && isObject && !isScalar(m.module()):
		return p.filterPairs(m, object)
	case plan.send != byKind:
	case v.Kind() == reflect.Struct && isMap && !isScalar(m.module()):
		if m = p.filterFields(m, shown); len(m) > 0 || isObject {
			return m
		}
		*p.dropped = (*p.dropped)[:before] // the JSON is sent instead, so nothing is lost
		return shown
	case v.Kind() == reflect.Map && v.Type().Key().Kind() == reflect.String && isMap && isObject && len(object) == len(m),
		len(list) > 0 && len(list) == len(array) && v.Kind() != reflect.Map:
		if term, ok := p.filterElements(term, p.path); ok {
			return term
		}
		return shown
	case hasFields(term) && !p.isUnchangedIn(shown) && (hasExtraValues(term, shown) || p.hasIgnoredField(term)):
		return shown
	}
	if asWhole.isShown(term, shown) {
		return term
	}
	return shown
}

// drop records that a field of p.value is omitted, although the JSON may show it.
func (p jsonPart) drop(field string) {
	*p.dropped = append(*p.dropped, cmp.Or(p.value.Type().Name(), "struct")+"."+field)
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
			} else if pair.Key != any(structKey) {
				p.drop(name)
			}
			continue
		}
		f := &info.fields[i]
		field := p.field(f.index)
		names := []string{f.jsonName, f.goName, name, strings.ToLower(f.goName[:1]) + f.goName[1:]}
		if n := slices.IndexFunc(names, func(name string) bool { _, ok := object[name]; return ok }); n >= 0 {
			field.path = append(slices.Clip(p.path), names[n])
			kept = append(kept, Pair{pair.Key, field.filterInner(pair.Value, object[names[n]])})
		} else if term, isHidden := field.filterMoved(pair.Value, isObject); term != nil {
			kept = append(kept, Pair{pair.Key, term})
		} else if !isHidden {
			p.drop(f.goName)
		}
	}
	return kept
}

// filterMoved filters a field that has no key of its own in the JSON. Finding its value there isn't enough, because another
// field may have the same value. It must be in a part that changes with the field. If the field may not be sent, filterMoved
// returns nil, and reports whether the JSON is known not to show it.
func (p jsonPart) filterMoved(term any, inObject bool) (kept any, isHidden bool) {
	if !p.canTry() {
		return nil, false
	}
	without, elsewhere := p.try(p.clearOrFill())
	m, isMap := term.(Map)
	switch inner := p.indirect(); {
	case reflect.DeepEqual(p.scope, without):
		return nil, !elsewhere
	case elsewhere && !hasFields(term): // the change may be in a total, so only the value itself is evidence
		if !slices.ContainsFunc(leavesOf(term), isBoolean) && textsOf(changes(p.scope, without)).contain(term) {
			return term, false
		}
		return nil, false
	case isEmpty(p.value) && inObject: // it was omitted only because it is empty
		return term, false
	case !hasFields(term):
		if p.isShown(term, p.scope) && p.isShown(term, changes(p.scope, without)) {
			return term, false
		}
	case p.isIn(p.scope):
		return term, false
	case planOf(inner.value.Type()).send != byKind:
	case isMap && inner.value.Kind() == reflect.Struct:
		if m = inner.filterFields(m, []any{p.scope}); len(m) > 0 { // the keys of the JSON belong to the outer struct
			return m, false
		}
	case slices.Contains([]reflect.Kind{reflect.Slice, reflect.Array, reflect.Map}, inner.value.Kind()):
		kept, _ = inner.filterElements(term, findTables(inner.value, p.scope, without, nil)...)
	}
	return kept, isEmpty(p.value)
}

// clearOrFill returns an edit that clears p.value, or fills it if it is empty.
func (p jsonPart) clearOrFill() edit {
	if isEmpty(p.value) {
		return edit{"fill", func(v reflect.Value) { v.SetZero(); fill(v) }, true}
	}
	return edit{"clear", reflect.Value.SetZero, true}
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
	return err == nil && containsJSON(shown, func(x any) bool { return reflect.DeepEqual(x, own) })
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
		return p.field([]int{0}).isObfuscated()
	}
	if !v.CanInt() && !v.CanUint() && !v.CanFloat() || planOf(v.Type()).send != byKind || !p.canTry() {
		return false
	}
	textsWith := func(n int) jsonTexts {
		scope, _ := p.try(edit{name: strconv.Itoa(n), apply: func(v reflect.Value) { v.Set(reflect.ValueOf(n).Convert(v.Type())) }})
		return textsOf(scope)
	}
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
	isTried, key := false, KeyOf(p.value.Interface())
	for i, other := range neighbors(p.value) {
		if KeyOf(other.Interface()) == key {
			continue
		}
		isTried = p.isNoticed(edit{name: fmt.Sprint("neighbor ", i), apply: func(v reflect.Value) {
			if others := neighbors(v); i < len(others) {
				v.Set(others[i])
			}
		}})
		if !isTried {
			break
		}
	}
	return isTried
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
	containsJSON(shown, func(x any) bool {
		switch x.(type) {
		case string, json.Number, bool:
			texts[fmt.Sprint(x)]++
		}
		return false
	})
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
