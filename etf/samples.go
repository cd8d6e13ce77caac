package etf

import (
	"database/sql/driver"
	"encoding"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"gonode/internal/util/safe"
)

// The code in this file learns how a struct type behaves by calling its methods on sample values. unexported.go explains why.

var (
	jsonMarshalerType   = reflect.TypeFor[json.Marshaler]()
	jsonUnmarshalerType = reflect.TypeFor[json.Unmarshaler]()
	valuerType          = reflect.TypeFor[driver.Valuer]()
)

// format is a pair of methods with which a type writes and reads its value, such as MarshalJSON and UnmarshalJSON.
type format struct {
	writer, reader reflect.Type
}

var (
	jsonFormat = format{jsonMarshalerType, jsonUnmarshalerType}
	sqlFormat  = format{valuerType, scannerType}
	formats    = []format{
		jsonFormat, sqlFormat, {textMarshalerType, textUnmarshalerType},
		{reflect.TypeFor[encoding.BinaryMarshaler](), reflect.TypeFor[encoding.BinaryUnmarshaler]()},
	}
)

// methodsOf returns the methods with which the pointer type p would write and read the format. It may lack them.
func (f format) methodsOf(p reflect.Type) (writer, reader reflect.Type) {
	if f == jsonFormat {
		return jsonMethod(p, f.writer), jsonMethod(p, f.reader)
	}
	return f.writer, f.reader
}

func (f format) write(v reflect.Value) (any, error) {
	writer, _ := f.methodsOf(v.Addr().Type())
	return call(v, writer)
}

func (f format) read(v reflect.Value, data any) error {
	_, reader := f.methodsOf(v.Addr().Type())
	_, err := call(v, reader, reflect.ValueOf(data))
	return err
}

// call calls a method on v, which must be addressable. The method is given as an interface type that has only that method.
// call returns an error if v lacks the method or the method panics.
func call(v reflect.Value, method reflect.Type, args ...reflect.Value) (result any, err error) {
	if !v.Addr().Type().Implements(method) {
		return nil, errors.ErrUnsupported
	}
	err = safe.Recover(func() (err error) {
		// Only encoding/json may call MarshalJSONTo and UnmarshalJSONFrom.
		switch method {
		case successors[jsonMarshalerType]:
			result, err = json.Marshal(v.Addr().Interface())
			return err
		case successors[jsonUnmarshalerType]:
			return json.Unmarshal(args[0].Bytes(), v.Addr().Interface())
		}
		out := v.Addr().Convert(method).Method(0).Call(args)
		result = out[0].Interface()
		err, _ = out[len(out)-1].Interface().(error)
		return err
	})
	return result, err
}

// hasOwnFormat reports whether t has a method that reads or writes its value in another format.
func hasOwnFormat(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	hasEitherMethod := func(f format) bool {
		writer, reader := f.methodsOf(p)
		return p.Implements(writer) || p.Implements(reader)
	}
	return isContainerColumn(t) || isProtoMessage(t) || slices.ContainsFunc(formats, hasEitherMethod)
}

// traits holds what was learned about a struct type by calling its methods on samples. The zero value describes a plain struct.
type traits struct {
	suspects []unexportedField // the unexported fields that hold data, or might because the methods reject the samples
	writers  []writer          // the methods whose output depends on the suspects, or might
	dataKeys map[string]bool   // the map keys that would correspond to the suspects
	flag     *fieldInfo        // a bool field, such as Valid, that is false if the value is NULL; may be nil
	nullable bool              // a database type with a Valid field; its NULL is converted to and from nil
}

// writer is a marshaling method of a struct, or of a struct that it embeds.
type writer struct {
	owner  []int // the index of the embedded struct that has the method; empty for the struct itself
	format format
	use    fieldUse // the most that it does with any unexported field
}

func (tr *traits) addWriter(w writer) {
	i := slices.IndexFunc(tr.writers, func(known writer) bool {
		return known.format == w.format && slices.Equal(known.owner, w.owner)
	})
	if i >= 0 {
		tr.writers[i].use = max(tr.writers[i].use, w.use)
	} else if w.use != unused {
		tr.writers = append(tr.writers, w)
	}
}

// maxExaminations limits recursion in the traits method. That method calls a type's marshaling methods, which may call back
// into this package. Once this many calls to traits are in progress for a type, further recursive calls return zero traits.
const maxExaminations = 256

// traits examines the struct on the first call, and caches the result.
func (info *structInfo) traits() *traits {
	if known := info.knownTraits.Load(); known != nil {
		return known
	}
	tr := new(traits)
	inProgress := info.examinations.Add(1)
	defer info.examinations.Add(-1)
	// Only the stack can tell recursion from many goroutines, which must all get the real result. The recursion passes
	// through user code, such as a Value method that calls Marshal, so no argument can carry that state.
	if inProgress > maxExaminations && safe.Inside(call) {
		return tr
	}
	info.findData(tr)
	if !hasTags(info.typ) {
		info.findNull(tr)
	}
	info.knownTraits.CompareAndSwap(nil, tr)
	return info.knownTraits.Load()
}

// findData finds the unexported fields that hold data. If any unexported field survives being marshaled and unmarshaled, then
// every field that affects the output counts as data, because the samples may not exercise all fields. For example,
// resource.Quantity stores small numbers, such as our samples, in one field and large numbers in another.
func (info *structInfo) findData(tr *traits) {
	uses := make([]fieldUse, len(info.unexported))
	most := unused
	for i, f := range info.unexported {
		if !f.isValue {
			uses[i] = info.findWriters(tr, f.index)
		}
		most = max(most, uses[i])
	}
	isWriteOnly := most == written

	tr.dataKeys = make(map[string]bool)
	for i, f := range info.unexported {
		isData := uses[i] != unused && !isWriteOnly
		if f.isValue || isData {
			tr.suspects = append(tr.suspects, f)
			tr.addFieldKeys(info.typ.FieldByIndex(f.index))
		}
	}
	if len(tr.suspects) == 0 {
		return
	}
	if most != rejected || hasJSONMethod(reflect.PointerTo(info.typ), jsonUnmarshalerType) {
		tr.addJSONKeys(info.typ)
	}
}

// findWriters adds the methods that use the unexported field at index to tr, and returns the most that any of them does with
// it. It tries each embedded struct on the way too, since its methods may not be promoted.
func (info *structInfo) findWriters(tr *traits, index []int) fieldUse {
	most := unused
	for depth := range index {
		owner, inOwner := index[:depth], index[depth:]
		t := structOf(typeAt(info.typ, owner))
		for _, format := range formatsOf(t) {
			use := format.useOf(t, inOwner)
			tr.addWriter(writer{owner, format, use})
			most = max(most, use)
		}
	}
	return most
}

// addFieldKeys adds the key of f to tr.dataKeys, and the keys of its fields if it is an embedded struct.
func (tr *traits) addFieldKeys(f reflect.StructField) {
	tr.dataKeys[snakeCase(f.Name)] = true
	if embedded := structOf(f.Type); f.Anonymous && embedded != nil {
		for inner := range embedded.Fields() {
			tr.dataKeys[snakeCase(inner.Name)] = true
		}
	}
}

// addJSONKeys adds the keys in the JSON of t's zero value to tr.dataKeys.
func (tr *traits) addJSONKeys(t reflect.Type) {
	zero, _ := jsonOf(reflect.New(t).Elem())
	object, _ := zero.(map[string]any)
	for key := range object {
		tr.dataKeys[key] = true
	}
}

// findNull finds out how a struct marks a value as NULL.
func (info *structInfo) findNull(tr *traits) {
	t := info.typ
	candidates := info.possibleFlags()
	if len(candidates) == 0 {
		return
	}
	isContainer := isContainerColumn(t)
	leaveZero := func(reflect.Value) {}
	if !isContainer && !isNullSample(t, leaveZero) {
		return
	}
	for _, f := range candidates {
		if f.goName != "Valid" {
			if tr.flag == nil && decidesNull(t, f) {
				tr.flag = f
			}
			continue
		}
		tr.nullable = hasScanMethod(t)
		if isContainer || decidesNull(t, f) { // Valid takes precedence over earlier fields
			tr.flag = f
		}
	}
}

// possibleFlags returns the fields that could mark the struct as NULL.
func (info *structInfo) possibleFlags() []*fieldInfo {
	var flags []*fieldInfo
	for i := range info.fields {
		f := &info.fields[i]
		// A promoted field could mark the embedded struct as NULL, but not the outer struct's other fields.
		if isPromoted := len(f.index) > 1; isPromoted && info.typ.NumField() > 1 {
			continue
		}
		if typeAt(info.typ, f.index).Kind() == reflect.Bool {
			flags = append(flags, f)
		}
	}
	return flags
}

// decidesNull reports whether a sample of t is NULL just because its field f is false.
func decidesNull(t reflect.Type, f *fieldInfo) bool {
	fillOthers := func(v reflect.Value) {
		fill(v)
		fieldAt(v, f.index).SetZero()
	}
	return isNullSample(t, fillOthers) && !isNullSample(t, fill)
}

// fieldUse describes how a struct's marshaling methods use one of its unexported fields.
type fieldUse int

const (
	unused   fieldUse = iota // it has no effect, or it only caches the output
	written                  // it changes the output, but isn't read back
	rejected                 // it is unknown, because the methods reject the samples
	stored                   // it is part of the data
)

// formatsOf returns the formats in which it is safe and meaningful to write a sample or a copy of a value of type t.
func formatsOf(t reflect.Type) (usable []format) {
	p := reflect.PointerTo(t)
	for _, f := range formats {
		writer, reader := f.methodsOf(p)
		isForDisplay := f == jsonFormat && !p.Implements(reader) // the JSON can't be read back
		if p.Implements(writer) && !isForDisplay && !hasResource(t) {
			usable = append(usable, f)
		}
	}
	return usable
}

// useOf classifies the field at index by marshaling samples of t with and without that field set, and comparing the output.
func (f format) useOf(t reflect.Type, index []int) fieldUse {
	use := unused
	for _, fillOthers := range []bool{false, true} {
		sample := newSample(t, index, fillOthers)
		fill(fieldAt(sample, index))
		with, err := f.write(sample)
		again, _ := f.write(sample)
		without, _ := f.write(newSample(t, index, fillOthers))
		if err != nil {
			if fillOthers {
				return max(use, rejected)
			}
			continue
		}
		isRandom := !reflect.DeepEqual(with, again) // as with encryption
		if isRandom || reflect.DeepEqual(with, without) {
			continue
		}

		back := reflect.New(t).Elem()
		err = f.read(back, with)
		switch output, _ := with.([]byte); {
		case string(output) == sampleJSON, string(output) == sampleText && err != nil: // the field is a cache of the output
		case err != nil: // the output can't be read back, so assume that the field holds data
			use = stored
		case isSet(back, index):
			return stored
		default:
			return written
		}
	}
	return use
}

// newSample returns a value of the struct t in which the field at index is zero.
func newSample(t reflect.Type, index []int, fillOthers bool) reflect.Value {
	v := reflect.New(t).Elem()
	if fillOthers {
		fill(v)
	}
	fieldAt(v, index).SetZero()
	return v
}

// isNullSample reports whether a new value of type t is NULL after prepare has modified it. To find out, it calls the Value
// method, or MarshalJSON if there is none.
func isNullSample(t reflect.Type, prepare func(reflect.Value)) bool {
	p := reflect.PointerTo(t)
	for _, f := range []format{sqlFormat, jsonFormat} {
		writer, _ := f.methodsOf(p)
		if !encodesItself(p, writer) || hasResource(t) {
			continue
		}
		v := reflect.New(t).Elem()
		prepare(v)
		out, err := f.write(v)
		return err == nil && f.isNull(out)
	}
	return false
}

// isNull reports whether a result of f.write stands for NULL.
func (f format) isNull(out any) bool {
	if f == jsonFormat {
		text, _ := out.([]byte)
		return string(text) == "null"
	}
	return out == nil
}

// Sample values for strings and for json.RawMessage. sampleText is also valid as a number and as JSON.
const (
	sampleText = "1"
	sampleJSON = `{"1":1}`
)

// fill sets v and the values in it to nonzero sample values.
func fill(v reflect.Value) { fillLevels(v, 5) }

func fillLevels(v reflect.Value, levels int) {
	t := v.Type()
	item := func(t reflect.Type) reflect.Value {
		item := reflect.New(t).Elem()
		fillLevels(item, levels-1)
		return item
	}
	switch kind := t.Kind(); {
	case levels == 0: // stop here, because the type may be recursive
	case t == timeType:
		v.Set(reflect.ValueOf(time.Unix(1e9, 0).UTC()))
	case t == rawJSONType:
		v.SetBytes([]byte(sampleJSON))
	case stringType.ConvertibleTo(t):
		v.Set(reflect.ValueOf(sampleText).Convert(t))
	case v.CanInt(), v.CanUint(), v.CanFloat():
		v.Set(reflect.ValueOf(1).Convert(t))
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.Pointer:
		v.Set(item(t.Elem()).Addr())
	case kind == reflect.Slice:
		v.Set(reflect.Append(v, item(t.Elem())))
	case kind == reflect.Array && t.Len() > 0:
		v.Index(0).Set(item(t.Elem()))
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(item(t.Key()), item(t.Elem()))
	case kind == reflect.Struct && !isGeneratedMessage(t):
		for i := range t.NumField() {
			fillLevels(fieldAt(v, []int{i}), levels-1)
		}
	}
}

// fieldAt returns a settable field of the addressable struct v, even if the field is unexported. Structs that are embedded
// by pointer are copied first, so that setting the field doesn't affect other values that share them.
func fieldAt(v reflect.Value, index []int) reflect.Value {
	for _, i := range index {
		if v.Kind() == reflect.Pointer {
			p := reflect.New(v.Type().Elem())
			if !v.IsNil() {
				p.Elem().Set(v.Elem())
			}
			v.Set(p)
			v = p.Elem()
		}
		v = reflect.NewAt(v.Field(i).Type(), v.Field(i).Addr().UnsafePointer()).Elem()
	}
	return v
}

// hasResource reports whether a lock, a channel or a native handle is reachable from a value of type t. Calling methods
// on a sample or a copy of such a value could block or crash.
func hasResource(t reflect.Type) bool {
	seen := make(map[reflect.Type]bool)
	var visit func(t reflect.Type) bool
	visit = func(t reflect.Type) bool {
		if t.Kind() == reflect.Uintptr || strings.HasPrefix(t.Name(), "_Ctype_") {
			return true
		}
		// Ignore empty types such as noCopy, which are only markers for go vet, and the internal locks of protobuf messages.
		if seen[t] || t.Size() == 0 || isGeneratedMessage(t) {
			return false
		}
		seen[t] = true
		switch kind := t.Kind(); {
		case kind == reflect.Chan, isLock(t):
			return true
		case kind == reflect.Map:
			return visit(t.Key()) || visit(t.Elem())
		case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Array:
			return visit(t.Elem())
		}
		return t.Kind() == reflect.Struct && hasField(t, func(f reflect.StructField) bool { return visit(f.Type) })
	}
	return visit(t)
}
