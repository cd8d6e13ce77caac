package etf

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"time"
)

// An adapter converts a third-party struct such as pgtype.Date or timestamppb.Timestamp, whose fields would be meaningless
// in Elixir, to and from a simpler Go type. Adapters recognize types by their methods and fields, so that this package
// doesn't have to import those libraries.
type adapter struct {
	as        reflect.Type // the type that values are converted to, such as time.Time or string
	value     convertFunc  // converts the struct, usually to the type above; returns nil for NULL
	store     decodeFunc
	hasFields bool // decoding also accepts a map or keyword list of the struct's own fields
}

// adapterOf returns the adapter for a struct, or nil if there is none.
func adapterOf(t reflect.Type) *adapter {
	adapts := []func(reflect.Type) *adapter{adaptURL, adaptProtoTime, adaptOpaqueMessage, adaptOption, adaptColumn}
	for _, adapt := range adapts {
		if a := adapt(t); a != nil {
			return a
		}
	}
	return nil
}

// decoder returns the decodeFunc for the adapted type. If a.hasFields is set, maps and keyword lists are passed to the
// fields function instead of a.store.
func (a *adapter) decoder(fields decodeFunc) decodeFunc {
	if !a.hasFields {
		return a.store
	}
	return func(r *Reader, v reflect.Value) error {
		if r.hasFields() {
			return fields(r, v)
		}
		return a.store(r, v)
	}
}

// storeTerm returns a decodeFunc that reads a term and calls store with it.
func storeTerm(store func(v reflect.Value, term any) error) decodeFunc {
	return func(r *Reader, v reflect.Value) error {
		term := r.Term()
		if r.in.Err() != nil {
			return nil
		}
		if err := store(v, term); err != nil {
			return r.misfit(term, v.Type())
		}
		return nil
	}
}

// present applies presentTime to a time.Time. Other values are returned unchanged.
func present(value any) any {
	if at, ok := value.(time.Time); ok && at.IsZero() {
		return presentTime(at)
	}
	return value
}

// presentTime adds one nanosecond to a zero time.Time, which would otherwise be encoded as nil even though it isn't NULL.
// The nanosecond is lost at Elixir's microsecond precision.
func presentTime(at time.Time) time.Time {
	if at.IsZero() {
		return at.Add(time.Nanosecond)
	}
	return at
}

// instantOf returns the time of a DateTime, a NaiveDateTime or a Date, or of the equivalent ISO 8601 string.
func instantOf(term any) (at time.Time, err error) {
	err = Convert(term, &at)
	if isOnlyTime(term, at) {
		return at, errors.New("a Time has no date")
	}
	return at, err
}

// isOnlyTime reports whether a term that was decoded to at is a time of day.
func isOnlyTime(term any, at time.Time) bool {
	if m, isMap := term.(Map); isMap {
		return m.module() == moduleTime
	}
	_, isText := Text(term)
	return isText && at.Year() <= 0
}

// hasJSON reports whether t converts itself to and from JSON.
func hasJSON(t reflect.Type) bool {
	return hasJSONMethod(t, jsonMarshalerType) && hasJSONMethod(reflect.PointerTo(t), jsonUnmarshalerType)
}

// adaptOption adapts a type such as mo.Option[T], which has the method Get() (T, bool) and no exported fields.
func adaptOption(t reflect.Type) *adapter {
	get, ok := t.MethodByName("Get")
	if !ok || !returnsValueAndBool(get.Type) || !hasJSON(t) || hasField(t, reflect.StructField.IsExported) {
		return nil
	}
	elem := get.Type.Out(0)
	value := func(v reflect.Value) (any, error) {
		out := get.Func.Call([]reflect.Value{v})
		if !out[1].Bool() {
			return nil, nil
		}
		return present(out[0].Interface()), nil
	}
	decode := lazyDecoder(elem)
	set := optionSetter(t, get)
	store := func(r *Reader, v reflect.Value) error {
		if r.isNull() {
			return json.Unmarshal([]byte("null"), v.Addr().Interface())
		}
		item := reflect.New(elem).Elem()
		if err := decode()(r, item); err != nil || r.in.Err() != nil {
			return err
		}
		return set(v, item)
	}
	return &adapter{as: elem, value: value, store: store}
}

// returnsValueAndBool reports whether a method has the signature func() (T, bool).
func returnsValueAndBool(method reflect.Type) bool {
	return method.NumIn() == 1 && method.NumOut() == 2 && method.Out(1).Kind() == reflect.Bool
}

// optionSetter returns a function that stores an item in an option of type t. It prefers the MapNone method, which
// stores the item unchanged. Options without that method can only be set through JSON, which is lossy for some items.
func optionSetter(t reflect.Type, get reflect.Method) func(v, item reflect.Value) error {
	elem := get.Type.Out(0)
	boolean := get.Type.Out(1)
	source := reflect.FuncOf(nil, []reflect.Type{elem, boolean}, false)
	signature := reflect.FuncOf([]reflect.Type{t, source}, []reflect.Type{t}, false)
	mapNone, ok := t.MethodByName("MapNone")
	if !ok || mapNone.Type != signature {
		return func(v, item reflect.Value) error { return setOptionAsJSON(v, item, get) }
	}
	return func(v, item reflect.Value) error {
		some := reflect.MakeFunc(source, func([]reflect.Value) []reflect.Value {
			return []reflect.Value{item, reflect.ValueOf(true).Convert(boolean)}
		})
		none := reflect.Zero(t)
		v.Set(mapNone.Func.Call([]reflect.Value{none, some})[0])
		return nil
	}
}

// setOptionAsJSON stores an item in the option v through JSON, and checks that the item is unchanged.
func setOptionAsJSON(v, item reflect.Value, get reflect.Method) error {
	text, err := json.Marshal(item.Addr().Interface())
	if err == nil {
		err = json.Unmarshal(text, v.Addr().Interface())
	}
	out := get.Func.Call([]reflect.Value{v})
	isPresent := out[1].Bool()
	if err == nil && isPresent && isSameValue(out[0].Interface(), item.Interface()) {
		return nil
	}
	what := v.Type().String() + " can only be set as JSON, which changes this value; use a pointer"
	return &ValueError{What: what, Err: err}
}

// isSameValue reports whether a and b are equal as Go values or as terms.
func isSameValue(a, b any) bool { return reflect.DeepEqual(a, b) || Equal(a, b) }

// hasFields reports whether the next term looks like a keyword list or a map. Elixir structs that represent a single value,
// such as Date, don't count.
func (r *Reader) hasFields() bool {
	if module, isMap := r.module(); isMap {
		return !isScalar(module)
	}
	ahead := *r
	if tag := ahead.in.Uint8(); tag != tagList {
		return false
	}
	if length := ahead.in.Uint32(); length == 0 {
		return false
	}
	return ahead.IsAtom() || ahead.in.Uint8() == tagSmallTuple
}

// isScalar reports whether an Elixir struct stands for a single value.
func isScalar(module Atom) bool {
	scalars := []Atom{moduleDate, moduleTime, moduleNaiveDateTime, moduleDateTime, moduleDecimal, moduleDuration, moduleURI}
	return slices.Contains(scalars, module)
}

// module reports whether the next term is a map, and returns its module if it is an Elixir struct. It consumes no input.
func (r *Reader) module() (module Atom, isMap bool) {
	if tag, _, _ := r.in.Peek2(); tag != tagMap {
		return "", false
	}
	start := *r
	defer func() { *r = start }()
	r.in.Uint8()
	for left := r.in.Uint32(); left > 0 && r.in.Err() == nil; left-- {
		if !r.IsAtom() {
			r.skip()
		} else if r.Atom() == structKey {
			return r.Atom(), true
		}
		r.skip()
	}
	return "", true
}
