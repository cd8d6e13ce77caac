package etf

import (
	"encoding/json"
	"errors"
	"reflect"
	"time"

	"ergo.services/ergo/gen"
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
	for _, adapt := range []func(reflect.Type) *adapter{adaptURL, adaptProtoTime, adaptOpaqueMessage, adaptOption, adaptColumn} {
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
		if r.in.Err() == nil && store(v, term) != nil {
			return r.misfit(term, v.Type())
		}
		return nil
	}
}

// present adds one nanosecond to a zero time.Time, which would otherwise be encoded as nil even though it isn't NULL. The
// nanosecond is lost at Elixir's microsecond precision. Other values are returned unchanged.
func present(value any) any {
	if at, ok := value.(time.Time); ok && at.IsZero() {
		return at.Add(time.Nanosecond)
	}
	return value
}

// instantOf returns the time of a DateTime, a NaiveDateTime or a Date, or of the equivalent ISO 8601 string.
func instantOf(term any) (at time.Time, err error) {
	err = Convert(term, &at)
	m, _ := term.(Map)
	if _, isText := Text(term); m.module() == moduleTime || isText && at.Year() <= 0 {
		return at, errors.New("a Time has no date")
	}
	return at, err
}

// hasJSON reports whether t converts itself to and from JSON.
func hasJSON(t reflect.Type) bool {
	return t.Implements(jsonMarshalerType) && reflect.PointerTo(t).Implements(jsonUnmarshalerType)
}

// adaptOption adapts a type such as mo.Option[T], which has the method Get() (T, bool) and no exported fields.
func adaptOption(t reflect.Type) *adapter {
	get, ok := t.MethodByName("Get")
	if !ok || get.Type.NumIn() != 1 || get.Type.NumOut() != 2 || get.Type.Out(1).Kind() != reflect.Bool ||
		!hasJSON(t) || hasField(t, reflect.StructField.IsExported) {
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
	decode, set := lazyDecoder(elem), optionSetter(t, get)
	return &adapter{as: elem, value: value, store: func(r *Reader, v reflect.Value) error {
		if r.isNull() {
			return json.Unmarshal([]byte("null"), v.Addr().Interface())
		}
		item := reflect.New(elem).Elem()
		if err := decode()(r, item); err != nil || r.in.Err() != nil {
			return err
		}
		return set(v, item)
	}}
}

// optionSetter returns a function that stores an item in an option of type t. It prefers the MapNone method, which
// stores the item unchanged. Options without that method can only be set through JSON, which is lossy for some items.
func optionSetter(t reflect.Type, get reflect.Method) func(v, item reflect.Value) error {
	source := reflect.FuncOf(nil, []reflect.Type{get.Type.Out(0), get.Type.Out(1)}, false)
	if m, ok := t.MethodByName("MapNone"); ok && m.Type == reflect.FuncOf([]reflect.Type{t, source}, []reflect.Type{t}, false) {
		return func(v, item reflect.Value) error {
			some := reflect.MakeFunc(source, func([]reflect.Value) []reflect.Value {
				return []reflect.Value{item, reflect.ValueOf(true).Convert(get.Type.Out(1))}
			})
			v.Set(m.Func.Call([]reflect.Value{reflect.Zero(t), some})[0])
			return nil
		}
	}
	return func(v, item reflect.Value) error {
		text, err := json.Marshal(item.Addr().Interface())
		if err == nil {
			err = json.Unmarshal(text, v.Addr().Interface())
		}
		got := get.Func.Call([]reflect.Value{v})
		want := item.Interface()
		if err != nil || !got[1].Bool() || !reflect.DeepEqual(got[0].Interface(), want) && !Equal(got[0].Interface(), want) {
			return &ValueError{What: t.String() + " can only be set as JSON, which changes this value; use a pointer", Err: err}
		}
		return nil
	}
}

// hasFields reports whether the next term looks like a keyword list or a map. Elixir structs that represent a single value,
// such as Date, don't count.
func (r *Reader) hasFields() bool {
	if module, isMap := r.module(); isMap {
		return !isScalar(module)
	}
	first := *r
	if first.in.Uint8() != tagList || first.in.Uint32() == 0 {
		return false
	}
	return first.IsAtom() || first.in.Uint8() == tagSmallTuple
}

// isScalar reports whether an Elixir struct stands for a single value.
func isScalar(module gen.Atom) bool {
	switch module {
	case moduleDate, moduleTime, moduleNaiveDateTime, moduleDateTime, moduleDecimal, moduleDuration, moduleURI:
		return true
	}
	return false
}

// module reports whether the next term is a map, and returns its module if it is an Elixir struct. It consumes no input.
func (r *Reader) module() (module gen.Atom, isMap bool) {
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
