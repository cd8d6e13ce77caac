package etf

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"

	"gonode/internal/util/safe"
)

// A struct is converted without its unexported fields. Whether that loses data depends on its type:
//
//   - Data might be lost if the struct has methods for another format, such as MarshalJSON or Value, or if it embeds a
//     type that has only unexported fields. The struct is converted, and CheckMarshal and CheckUnmarshal report it.
//   - Data is certainly lost if that embedded type represents a value, such as an amount of money, or if the other format
//     stores an unexported field. The struct is rejected.
//
// Two checks go beyond looking at the type:
//
//   - A resource.Quantity, which keeps its number in unexported fields, has the same kinds of fields and methods as a struct
//     that only caches its JSON. Likewise, a field named Valid may or may not be a column's NULL flag. To tell these cases
//     apart, samples.go calls the methods on a few samples, once per type. If the methods reject the samples, as a type
//     that validates itself does, the unexported fields are suspect too.
//   - The real value decides whether a struct with suspect fields is rejected. It is sent if those fields are zero, as in an
//     unset Quantity, or if its methods write the same without them. Nothing is lost then, and programs rely on this.

// unexportedField is a part of a struct that isn't converted, and that may hold data.
type unexportedField struct {
	index   []int
	isValue bool // an embedded type that certainly holds data
}

// findUnexported adds the unexported fields of t to info. t is the struct at index, and outer lists the enclosing structs.
func (info *structInfo) findUnexported(t reflect.Type, index []int, outer []reflect.Type) {
	if slices.Contains(outer, t) || isGeneratedMessage(t) {
		return
	}
	outer = append(outer, t)
	isChecked := slices.ContainsFunc(outer, hasOwnFormat) && !slices.ContainsFunc(outer, hasTags)
	for f := range t.Fields() {
		at := slices.Concat(index, f.Index)
		switch {
		case f.Name == "_", f.Type.Size() == 0, hasTag(f), isOmitted(f):
		case isFlattened(f):
			info.findUnexportedInEmbedded(f, at, outer)
		case isLock(f.Type):
		case isChecked && !f.IsExported():
			info.unexported = append(info.unexported, unexportedField{index: at})
		}
	}
}

// findUnexportedInEmbedded is like findUnexported for the embedded struct f. An exported type without exported fields
// counts as one unexported field.
func (info *structInfo) findUnexportedInEmbedded(f reflect.StructField, index []int, outer []reflect.Type) {
	t := structOf(f.Type)
	if !f.IsExported() || !isOpaque(t) {
		info.findUnexported(t, index, outer)
		return
	}
	if !isLock(f.Type) {
		info.unexported = append(info.unexported, unexportedField{index: index, isValue: isValueType(t)})
	}
}

// isOpaque reports whether the struct t has state, but no exported fields.
func isOpaque(t reflect.Type) bool {
	if t.Size() == 0 || hasTags(t) || isGeneratedMessage(t) {
		return false
	}
	isSent := func(f reflect.StructField) bool { return f.IsExported() && !isFlattened(f) }
	return !slices.ContainsFunc(reflect.VisibleFields(t), isSent)
}

// isValueType reports whether an opaque struct holds data, rather than being a helper such as a counter or a logger. It
// assumes so if t has marshaling methods, or if t has a String method and is either immutable or a buffer.
func isValueType(t reflect.Type) bool {
	if hasResource(t) {
		return false
	}
	if hasOwnFormat(t) {
		return true
	}
	p := reflect.PointerTo(t)
	if !p.Implements(reflect.TypeFor[fmt.Stringer]()) {
		return false
	}
	isImmutable := p.NumMethod() == t.NumMethod()
	isBuffer := p.Implements(reflect.TypeFor[io.Writer]())
	return isImmutable || isBuffer
}

func isLock(t reflect.Type) bool {
	if s := structOf(t); s != nil && s.PkgPath() == "sync" {
		return true
	}
	return implements(t, reflect.TypeFor[sync.Locker]())
}

func hasTag(f reflect.StructField) bool {
	_, ok := f.Tag.Lookup("etf")
	return ok
}

// hasTags reports whether the struct t has etf tags, which means that it was written for this package.
func hasTags(t reflect.Type) bool { return hasField(t, hasTag) }

// hasField reports whether matches returns true for any field that the struct t declares.
func hasField(t reflect.Type, matches func(reflect.StructField) bool) bool {
	return slices.ContainsFunc(slices.Collect(t.Fields()), matches)
}

// isNil reports whether v is sent as nil.
func (tr *traits) isNil(v reflect.Value) bool {
	if tr.flag != nil && tr.flag.goName == "Valid" {
		return tr.nullable && !isSet(v, tr.flag.index)
	}
	return tr.nullable && v.IsZero()
}

// checkFlag returns an error if v was decoded as NULL only because the map had no key for a field such as Valid. seen records
// which fields were present in the map.
func (info *structInfo) checkFlag(v reflect.Value, seen []bool) error {
	flag := info.traits().flag
	if flag == nil {
		return nil
	}
	if seen[info.find(string(flag.name))] || isSet(v, flag.index) {
		return nil
	}
	if flag.goName != "Valid" && v.IsZero() { // the map has set nothing that NULL would discard
		return nil
	}
	return valueErrorf("%v would be NULL; send a map with all its keys: %s", info.typ, strings.Join(info.names(), ", "))
}

// hasHiddenData reports whether the struct has suspect fields.
func (info *structInfo) hasHiddenData() bool {
	return len(info.unexported) > 0 && len(info.traits().suspects) > 0
}

// checkSent returns an error if sending the fields of v would lose data.
func (info *structInfo) checkSent(v reflect.Value) error {
	if info.losesUnexported(v) {
		return unexportedError(info.typ, "keeps")
	}
	if info.isExtendable {
		return checkExtensions(v)
	}
	return nil
}

// losesUnexported reports whether v has data in its unexported fields.
func (info *structInfo) losesUnexported(v reflect.Value) bool {
	hasSuspect := false
	for _, f := range info.traits().suspects {
		if !isSet(v, f.index) {
			continue
		}
		if f.isValue {
			return true
		}
		hasSuspect = true
	}
	return hasSuspect && info.needsUnexported(addressable(v))
}

// needsUnexported writes copies of v with and without its unexported fields, and reports whether the results differ.
func (info *structInfo) needsUnexported(v reflect.Value) bool {
	inProgress := info.comparisons.Add(1)
	defer info.comparisons.Add(-1)
	// A marshaling method that calls Marshal would start another comparison, without end. That method is user code and
	// takes no argument that could say so, and only the stack tells its call from that of another goroutine.
	if inProgress > 1 && safe.Inside(writer.differs) {
		return false
	}
	for _, w := range info.traits().writers {
		with, without, ok := info.copiesToCompare(v, w.owner)
		if ok && w.differs(with, without) {
			return true
		}
	}
	return false
}

// copiesToCompare returns two copies of the struct at index in v, or false if it is behind a nil pointer. In the second copy,
// all unexported fields are cleared, because one that caches the output would hide the loss of the others.
func (info *structInfo) copiesToCompare(v reflect.Value, index []int) (with, without reflect.Value, ok bool) {
	owner, _ := v.FieldByIndexErr(index)
	owner = reflect.Indirect(owner)
	if !owner.IsValid() {
		return with, without, false
	}
	t := owner.Type()
	readable := reflect.NewAt(t, owner.Addr().UnsafePointer()).Elem() // the embedded struct may be unexported
	with = reflect.New(t).Elem()
	with.Set(readable)
	without = reflect.New(t).Elem()
	without.Set(readable)
	for _, f := range info.unexported {
		if isWithin(f.index, index) && isSet(v, f.index) {
			fieldAt(without, f.index[len(index):]).SetZero()
		}
	}
	return with, without, true
}

// stableRepeats is how often two outputs must recur before their difference counts. Output that varies, as with encryption
// or the order of a map, repeats by chance with a probability of at most 1/4.
const stableRepeats = 32

// differs reports whether w writes a and b differently. If it rejects a, or if its output varies, the samples decide.
func (w writer) differs(a, b reflect.Value) bool {
	var previous [2]any
	for i := range stableRepeats {
		outA, errA := w.format.write(a)
		outB, errB := w.format.write(b)
		outputs := [2]any{outA, outB}
		switch {
		case errA == nil && errB == nil && reflect.DeepEqual(outA, outB):
			return false
		case w.use != rejected:
			return true
		case errA != nil:
			return false
		case i > 0 && !reflect.DeepEqual(outputs, previous): // the output varies
			return false
		}
		previous = outputs
	}
	return true
}

func isSet(v reflect.Value, index []int) bool {
	field, err := v.FieldByIndexErr(index)
	return err == nil && !field.IsZero()
}

// typeAt returns the type of a field of t, or t itself if index is empty.
func typeAt(t reflect.Type, index []int) reflect.Type {
	if len(index) == 0 {
		return t
	}
	return t.FieldByIndex(index).Type
}

// wrapperHint is the advice in errors about types that can't be converted. Users can follow it even for third-party types.
const wrapperHint = "use another type, or wrap it in a type with the methods MarshalETF and UnmarshalETF"

func unexportedError(t reflect.Type, keeps string) error {
	return valueErrorf(`%v %s data in unexported fields, which can't be converted; %s, or tag these fields etf:"-"`,
		t, keeps, wrapperHint)
}
