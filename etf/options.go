package etf

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"ergo.services/ergo/gen"
)

// conversion is what the options in the tag of a field choose instead of the usual encoding.
type conversion struct {
	time     *timeForm // for a time.Time
	duration bool      // a time.Duration becomes a Duration
	decimal  bool      // text becomes a Decimal
	atom     bool      // text becomes an atom
	postgrex bool      // an interval or a range becomes the struct of Postgrex
	set      Map       // a slice becomes a MapSet. These are its fields except for the elements.
}

// convertsValues reports whether there is an option for single values, as opposed to the slices around them.
func (c conversion) convertsValues() bool {
	return c.time != nil || c.duration || c.decimal || c.atom || c.postgrex
}

// convertFunc returns the value to encode instead of v.
type convertFunc func(v reflect.Value) (any, error)

// setOptions parses the options in the tag of a field.
func (f *fieldInfo) setOptions(t reflect.Type, tag string) error {
	var c conversion
	form := dateTimeForm
	for option := range strings.SplitSeq(tag, ",") {
		switch option {
		case "":
		case "omitempty":
			f.omitEmpty = true
		case "omitzero":
			f.omitZero = true
		case "rest":
			if f.isRest = t == reflect.TypeFor[Map](); !f.isRest {
				return notFor(option, t)
			}
		case "public":
		case "required":
			f.required = true
		case "strict":
			f.strict = true
		case "keyword":
			if !isKeywords(t) {
				return notFor(option, t)
			}
			f.isKeyword = true
			encode := newKeywordEncoder(t)
			f.encode = func() encodeFunc { return encode }
		case "date":
			form.module, c.time = moduleDate, &form
		case "time":
			form.module, c.time = moduleTime, &form
		case "naive":
			form.module, c.time = moduleNaiveDateTime, &form
		case "second":
			form.digits, c.time = 0, &form
		case "millisecond":
			form.digits, c.time = 3, &form
		case "duration":
			c.duration = true
		case "atom":
			c.atom = true
		case "postgrex":
			c.postgrex = true
		case "decimal":
			c.decimal = true
			f.isDecimal = true
		case "mapset":
			c.set = Map{{structKey, moduleMapSet}}
		case "mapset=2":
			c.set = Map{{structKey, moduleMapSet}, {gen.Atom("version"), 2}}
		default:
			return fmt.Errorf("unknown option %q", option)
		}
	}
	if !c.convertsValues() && c.set == nil {
		return nil
	}
	convert := c.forType(t, 8)
	if convert == nil || f.isKeyword {
		return notFor(tag, t)
	}
	f.conversion = c
	f.encode = func() encodeFunc { return convert.encode }
	return nil
}

func notFor(option string, t reflect.Type) error {
	return fmt.Errorf("option %q does not apply to %v", option, t)
}

func (convert convertFunc) encode(e *Encoder, dst []byte, v reflect.Value, depth int) ([]byte, error) {
	value, err := convert(v)
	if err != nil {
		return dst, err
	}
	return e.append(dst, value, depth)
}

// forType returns a function that converts values of t, or the values in pointers, slices and types such as
// sql.NullTime. It returns nil if there is nothing to convert. levels limits the search, as a type may contain itself.
func (c conversion) forType(t reflect.Type, levels int) convertFunc {
	switch {
	case levels == 0:
		return nil
	case c.time != nil && t == timeType:
		return func(v reflect.Value) (any, error) { return c.time.encode(v.Interface().(time.Time)) }
	case c.duration && t == durationType:
		return func(v reflect.Value) (any, error) { return durationOf(time.Duration(v.Int())), nil }
	case c.decimal && t == decimalType:
		return func(v reflect.Value) (any, error) { return v.Interface(), nil }
	case c.decimal && t.Kind() == reflect.String:
		return func(v reflect.Value) (any, error) { return decimalOf(v.String()) }
	case c.set != nil && t.Kind() == reflect.Slice:
		return c.forSet(t, levels)
	case c.atom && t.Kind() == reflect.String && !hasText(t, textMarshalerType):
		return func(v reflect.Value) (any, error) { return atomOrNil(v.String()), nil }
	}
	if convert := c.forEcto(t, levels); convert != nil {
		return convert
	}
	if f := foreignOf(t); f != nil {
		return c.forForeign(f, levels)
	}
	if o, ok := optionalOf(t); ok {
		if elem := c.forType(t.FieldByIndex(o.value).Type, levels-1); elem != nil {
			return func(v reflect.Value) (any, error) {
				if !v.FieldByIndex(o.valid).Bool() {
					return nil, nil
				}
				return elem(reflect.ValueOf(present(v.FieldByIndex(o.value).Interface())))
			}
		}
		return nil
	}
	if c.decimal && hasText(t, textMarshalerType) {
		return func(v reflect.Value) (any, error) {
			text, err := exactText(v)
			if err != nil {
				return nil, err
			}
			return decimalOf(text)
		}
	}
	if c.atom && hasText(t, textMarshalerType) {
		return func(v reflect.Value) (any, error) {
			text, err := marshalText(v)
			return atomOrNil(string(text)), err
		}
	}
	switch t.Kind() {
	case reflect.Pointer:
		if elem := c.forType(t.Elem(), levels-1); elem != nil {
			return func(v reflect.Value) (any, error) {
				if v.IsNil() {
					return nil, nil
				}
				return elem(v.Elem())
			}
		}
	case reflect.Slice, reflect.Array:
		if elem := c.forType(t.Elem(), levels-1); elem != nil {
			return keepNull(t, func(v reflect.Value) (any, error) { return convertAll(v, elem) })
		}
	case reflect.Map:
		if elem := c.forType(t.Elem(), levels-1); elem != nil {
			return keepNull(t, func(v reflect.Value) (any, error) { return convertValues(v, elem) })
		}
	}
	return nil
}

// keepNull is like withNull for a container whose elements are converted.
func keepNull(t reflect.Type, convert convertFunc) convertFunc {
	if t.Kind() == reflect.Array || !isContainerColumn(t) {
		return convert
	}
	return func(v reflect.Value) (any, error) {
		if v.IsNil() {
			return nil, nil
		}
		return convert(v)
	}
}

// atomOrNil returns the atom with a name. The empty name becomes nil, because nil is decoded to an empty string.
func atomOrNil(name string) any {
	if name == "" {
		return nil
	}
	return gen.Atom(name)
}

// forForeign converts what stands for a value of another library.
func (c conversion) forForeign(f *foreign, levels int) convertFunc {
	convert := c.forType(f.as, levels-1)
	if convert == nil {
		return nil
	}
	return func(v reflect.Value) (any, error) {
		value, err := f.value(v)
		if err != nil || reflect.TypeOf(value) != f.as { // such as nil
			return value, err
		}
		return convert(reflect.ValueOf(value))
	}
}

// convertValues converts the values of a map.
func convertValues(v reflect.Value, elem convertFunc) (Map, error) {
	keys := v.MapKeys()
	sortKeys(keys)
	m := make(Map, len(keys))
	for i, k := range keys {
		value, err := elem(v.MapIndex(k))
		if err != nil {
			return nil, withPath(err, index(k))
		}
		m[i] = Pair{k.Interface(), value}
	}
	return m, nil
}

// convertAll converts the elements of a slice or array.
func convertAll(v reflect.Value, elem convertFunc) (List, error) {
	l := make(List, v.Len())
	for i := range l {
		var err error
		if l[i], err = elem(v.Index(i)); err != nil {
			return nil, withPath(err, index(i))
		}
	}
	return l, nil
}

// forSet converts a slice to a MapSet. Like MapSet.new, it ignores duplicates.
func (c conversion) forSet(t reflect.Type, levels int) convertFunc {
	set := c.set
	c.set = nil
	elem := func(v reflect.Value) (any, error) { return v.Addr().Interface(), nil }
	if c.convertsValues() {
		if elem = c.forType(t.Elem(), levels-1); elem == nil {
			return nil
		}
	}
	return func(v reflect.Value) (any, error) {
		l, err := convertAll(v, elem)
		if err != nil {
			return nil, err
		}
		elems := make(Map, len(l))
		for i := range l {
			elems[i] = Pair{l[i], List{}}
		}
		return append(set[:len(set):len(set)], Pair{gen.Atom("map"), withoutDuplicates(elems)}), nil
	}
}

// isKeywords reports whether t can become a keyword list.
func isKeywords(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct || t.Kind() == reflect.Map && t.Key().Kind() == reflect.String
}

// newKeywordEncoder returns encodeKeywords, adapted to t if that is an opaque message, whose data isn't in its fields.
func newKeywordEncoder(t reflect.Type) encodeFunc {
	message := structOf(t)
	if message == nil || !isOpaqueMessage(message) {
		return encodeKeywords
	}
	return func(e *Encoder, dst []byte, v reflect.Value, depth int) ([]byte, error) {
		if v = reflect.Indirect(v); !v.IsValid() {
			return e.append(dst, nil, depth)
		}
		fields, err := foreignOf(message).value(v)
		if err != nil {
			return dst, err
		}
		return encodeKeywords(e, dst, reflect.ValueOf(fields), depth)
	}
}

// encodeKeywords appends a map or a struct as a keyword list.
func encodeKeywords(e *Encoder, dst []byte, v reflect.Value, depth int) ([]byte, error) {
	if v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return e.append(dst, nil, depth)
		}
		v = v.Elem()
	}
	if v.Kind() == reflect.Struct {
		info, err := structInfoOf(v.Type())
		if err != nil {
			return dst, err
		}
		if info.own != nil {
			if err := info.own.checkSent(v); err != nil {
				return dst, err
			}
		}
		keywords := structInfo{fields: info.fields, rest: info.rest, isKeywords: true}
		return keywords.appendMap(e, dst, v, depth)
	}
	keys := v.MapKeys()
	sortKeys(keys)
	list := make(List, len(keys))
	for i, k := range keys {
		list[i] = Tuple{gen.Atom(k.String()), v.MapIndex(k).Interface()}
	}
	return e.list(dst, list, depth)
}
