package etf

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"

	"ergo.services/ergo/gen"
)

// structKey is the key of the module name in an Elixir struct.
const structKey gen.Atom = "__struct__"

// structInfo describes how a struct type is encoded.
type structInfo struct {
	module     gen.Atom // the Elixir struct's module, or empty
	isTuple    bool     // encode as a tuple instead of a map
	tagged     bool     // the tuple starts with the atom given by tag
	tag        gen.Atom
	stringKeys bool // the keys of the map are binaries instead of atoms
	fields     []fieldInfo
	rest       *fieldInfo     // collects the map entries that match no field; may be nil
	former     map[string]int // maps legacy keys, which older peers may still send, to field indexes
	isKeywords bool           // encode as a keyword list instead of a map

	typ          reflect.Type
	isValue      bool // the type represents a single value, so reject maps that match none of its fields
	isExtendable bool // a protobuf message that may have extensions
	unexported   []unexportedField
	knownTraits  atomic.Pointer[traits] // cached result of info.traits
	examinations atomic.Int32           // number of info.traits calls in progress, to detect recursion
	comparisons  atomic.Int32           // the same for info.needsUnexported
}

type fieldInfo struct {
	name       gen.Atom
	goName     string
	jsonName   string
	former     string // the key in earlier versions of gonode; empty if a tag sets the key
	index      []int  // as for reflect.Value.FieldByIndex
	omitEmpty  bool
	omitZero   bool
	isRest     bool
	required   bool // decoding fails if the key is missing
	strict     bool // see DisallowUnknownFields
	isDecimal  bool // the field is tagged "decimal"
	notInJSON  bool // the field, or an embedded struct that contains it, has the tag json:"-"
	isShadowed bool // an outer field has the same JSON name
	ambiguous  bool // there is another field with this name at the same depth
	encode     func() encodeFunc
	decode     func() decodeFunc

	// These fields describe the encoding that the tag's options select.
	isKeyword bool
	spec      func(*Specs) TypeSpec // nil if no option changes the encoding
}

var structInfos sync.Map // by reflect.Type

// structInfoOf returns the structInfo for t, building and caching it on first use.
func structInfoOf(t reflect.Type) (*structInfo, error) {
	if info, ok := structInfos.Load(t); ok {
		return info.(*structInfo), nil
	}
	info := &structInfo{typ: t, isTuple: t == reflect.TypeFor[gen.ProcessID]()}
	if err := info.collect(t, nil, false, make(map[reflect.Type]bool)); err != nil {
		return nil, err
	}
	for i, f := range info.fields {
		if f.ambiguous {
			return nil, valueErrorf("%v has two fields named %s", t, string(f.name))
		}
		if f.former != "" && info.find(f.former) < 0 {
			if info.former == nil {
				info.former = make(map[string]int)
			}
			info.former[f.former] = i
		}
	}
	if len(info.fields) == 0 && t.NumField() > 0 && !info.isTuple && info.module == "" && info.rest == nil {
		return nil, valueErrorf("%v has no exported fields; %s", t, wrapperHint)
	}
	info.hideShadowedInJSON()
	info.findUnexported(t, nil, nil)
	isMessage := isProtoMessage(t) && !hasTags(t)
	_, hasExtensions := t.FieldByName("extensionFields")
	info.isExtendable = isMessage && hasExtensions
	info.isValue = isMessage && isWellKnown(t) || planOf(t).receive == byAdapter || planOf(t).receive == asText
	stored, _ := structInfos.LoadOrStore(t, info)
	return stored.(*structInfo), nil
}

// collect adds the fields of t to info. index is the path to t from the outermost struct. open is the set of structs on that
// path, and is used to stop the recursion if a struct embeds itself.
func (info *structInfo) collect(t reflect.Type, index []int, notInJSON bool, open map[reflect.Type]bool) error {
	if open[t] {
		return nil
	}
	open[t] = true
	defer delete(open, t)
	var omitted []string
	for i := range t.NumField() {
		f := t.Field(i)
		tag, hasTag := f.Tag.Lookup("etf")
		if f.Name == "_" {
			if hasTag && len(index) == 0 {
				if err := info.setStructTag(t, tag); err != nil {
					return err
				}
			}
			continue
		}
		if tag == "-" {
			omitted = append(omitted, f.Name)
			continue
		}
		notInJSON := notInJSON || f.Tag.Get("json") == "-"
		name, options, _ := strings.Cut(tag, ",")
		at := append(index[:len(index):len(index)], i)
		if f.Anonymous && name == "" && isPlainStruct(f.Type) {
			if err := info.collect(structOf(f.Type), at, notInJSON, open); err != nil {
				return err
			}
			continue
		}
		if !f.IsExported() {
			continue
		}
		former := ""
		if name == "" {
			name, former = snakeCase(f.Name), formerName(f.Name)
		}
		jsonName, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		field := fieldInfo{
			name:      gen.Atom(name),
			goName:    f.Name,
			jsonName:  cmp.Or(jsonName, f.Name),
			former:    former,
			notInJSON: notInJSON,
			index:     at,
			encode:    lazyEncoder(f.Type),
			decode:    lazyDecoder(f.Type),
		}
		if isOneof(t, f) {
			decode := newOneofDecoder(t, f)
			field.decode = func() decodeFunc { return decode }
		}
		if err := field.setOptions(f.Type, options); err != nil {
			return valueErrorf("%v.%s: %v", t, f.Name, err)
		}
		if field.isRest {
			info.rest = &field
			continue
		}
		info.add(field)
	}
	for _, name := range omitted {
		info.hideEmbedded(index, name)
	}
	return nil
}

// hideEmbedded is called when the struct at index tags the named field etf:"-". It removes fields of the same name that come
// from that struct's embedded structs. Otherwise, hiding a Password field could expose an embedded Password in its place.
func (info *structInfo) hideEmbedded(index []int, name string) {
	info.fields = slices.DeleteFunc(info.fields, func(f fieldInfo) bool {
		isEmbedded := len(f.index) > len(index)+1 && slices.Equal(f.index[:len(index)], index)
		return isEmbedded && (f.goName == name || string(f.name) == snakeCase(name))
	})
}

// hideShadowedInJSON marks the fields of embedded structs whose JSON name is taken by a field of an outer struct.
func (info *structInfo) hideShadowedInJSON() {
	for i, f := range info.fields {
		info.fields[i].isShadowed = slices.ContainsFunc(info.fields, func(outer fieldInfo) bool {
			return outer.jsonName == f.jsonName && len(outer.index) < len(f.index) && !outer.notInJSON
		})
	}
}

func (info *structInfo) add(f fieldInfo) {
	i := info.find(string(f.name))
	switch {
	case i < 0:
		info.fields = append(info.fields, f)
	case len(f.index) < len(info.fields[i].index):
		info.fields[i] = f
	case len(f.index) == len(info.fields[i].index):
		info.fields[i].ambiguous = true
	}
}

// setStructTag parses the tag of the field named _, which holds options for the whole struct.
func (info *structInfo) setStructTag(t reflect.Type, tag string) error {
	kind, value, has := strings.Cut(tag, "=")
	switch {
	case kind == "tuple":
		info.isTuple = true
		info.tagged = has
		info.tag = gen.Atom(value)
	case tag == "keys=string":
		info.stringKeys = true
	case kind == "struct" && value != "":
		info.module = gen.Atom("Elixir." + strings.TrimPrefix(value, "Elixir."))
	default:
		return valueErrorf(`%v: unknown tag etf:%q of the field _; use "struct=Module", "tuple", "tuple=name" or "keys=string"`, t, tag)
	}
	return nil
}

// store decodes the next term into field f of the struct v.
func (f *fieldInfo) store(r *Reader, v reflect.Value) error {
	v, err := f.in(v)
	if err == nil {
		strict, isDecimal := r.strict, r.isDecimal
		r.strict = strict || f.strict
		r.isDecimal = f.isDecimal
		err = f.decode()(r, v)
		r.strict = strict
		r.isDecimal = isDecimal
	}
	if err != nil {
		return withPath(err, string(f.name))
	}
	return nil
}

// in returns field f of the struct v. It allocates any nil embedded pointers on the way.
func (f *fieldInfo) in(v reflect.Value) (reflect.Value, error) {
	for i, x := range f.index {
		if i > 0 && v.Kind() == reflect.Pointer {
			if v.IsNil() {
				if !v.CanSet() {
					return v, valueErrorf("can't set the embedded pointer to the unexported type %v", v.Type().Elem())
				}
				v.Set(reflect.New(v.Type().Elem()))
			}
			v = v.Elem()
		}
		v = v.Field(x)
	}
	return v, nil
}

// structOf returns t or the type it points to if that is a struct, and nil otherwise.
func structOf(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	return t
}

// isPlainStruct reports whether t is a struct without a custom conversion, so that its fields are flattened when embedded.
func isPlainStruct(t reflect.Type) bool {
	s := structOf(t)
	if s == nil {
		return false
	}
	p := planOf(s)
	return p.receive == byKind && (p.send == byKind || p.send == asError && !hasText(s, textMarshalerType))
}

// snakeCase converts a Go name to the style of Erlang and Elixir, such as HTTPPort to http_port and UserIDs to
// user_ids.
func snakeCase(name string) string {
	return splitWords(strings.ReplaceAll(name, "OAuth", "Oauth"), inInitialism)
}

// formerName returns the key that earlier versions of snakeCase produced for a field, such as user_i_ds for UserIDs.
func formerName(name string) string {
	return splitWords(name, func([]rune, int) bool { return false })
}

// splitWords converts name to lower case, with underscores between the words. A run of uppercase letters starts a word. The
// last letter of the run starts another word if a lowercase letter follows (HTTPPort), unless inInitialism reports that this
// letter belongs to the initialism (URLs).
func splitWords(name string, inInitialism func(name []rune, i int) bool) string {
	runes := []rune(name)
	var b strings.Builder
	for i, r := range runes {
		startsWord := i > 0 && unicode.IsUpper(r) && runes[i-1] != '_' && (!unicode.IsUpper(runes[i-1]) ||
			i+1 < len(runes) && unicode.IsLower(runes[i+1]) && !inInitialism(runes, i+1))
		if startsWord {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}

// inInitialism reports whether the lower case letter at i belongs to the initialism before it, as in URLs, IPv4 and
// UUIDv7.
func inInitialism(name []rune, i int) bool {
	after := name[i+1:]
	switch {
	case name[i] == 'v':
		return len(after) > 0 && unicode.IsDigit(after[0])
	case name[i] != 's' || len(after) > 0 && unicode.IsLower(after[0]):
		return false
	case len(after) == 0 || i < 3 || !unicode.IsUpper(name[i-2]) || !unicode.IsUpper(name[i-3]):
		return true
	}
	// In the middle of a name, "Is" and "As" are usually separate words (URLIsValid). The exceptions are the plurals of these
	// initialisms, which end in I or A (APIsEnabled).
	switch string(name[i-3 : i]) {
	case "API", "CLI", "GUI", "URI", "SLA":
		return true
	}
	return name[i-1] != 'I' && name[i-1] != 'A'
}

func newStructDecoder(t reflect.Type) decodeFunc {
	info, err := structInfoOf(t)
	if err != nil {
		return func(*Reader, reflect.Value) error {
			// Create a new error each time, because callers modify it by adding the field path.
			_, err := structInfoOf(t)
			return err
		}
	}
	if info.isTuple {
		return info.decodeTuple
	}
	if !hasScanMethod(t) {
		return info.decodeMap
	}
	return func(r *Reader, v reflect.Value) error {
		if info.traits().nullable && r.isNull() {
			v.SetZero()
			return nil
		}
		return info.decodeMap(r, v)
	}
}

func (info *structInfo) decodeMap(r *Reader, v reflect.Value) error {
	at, wrapper := r.in.Offset(), r.wrapper
	r.wrapper = nil
	keys := keySet{seen: make([]bool, len(info.fields))}
	var rest Map
	isOtherStruct := false
	entries, err := r.eachPair(v.Type(), func(offset int) error {
		key := r.in.Offset()
		i, isModule := info.readKey(r)
		switch {
		case isModule && (i < 0 || info.module != ""):
			keys.isStruct = true
			module := r.Term()
			if info.module != "" && module != any(info.module) && r.in.Err() == nil || module == any(moduleNotLoaded) {
				isOtherStruct = true
				return valueErrorf("")
			}
			if info.module == "" && info.rest != nil {
				rest = append(rest, Pair{structKey, module})
			}
		case i >= 0 && !keys.seen[i]:
			keys.seen[i] = true
			return info.fields[i].store(r, v)
		case info.rest != nil && i < 0:
			r.in.Seek(key)
			rest = append(rest, Pair{r.Term(), r.Term()})
		case r.strict && i < 0:
			r.in.Seek(key)
			return info.unknown(r, r.Term())
		case i < 0 && info.hasHiddenData():
			r.in.Seek(key)
			var name string
			if term := r.Term(); Convert(term, &name) == nil && info.traits().dataKeys[name] {
				return withPath(unexportedError(info.typ, "keeps"), name)
			}
			fallthrough
		default: // skip unknown keys, and repeated keys in a keyword list (the first value wins)
			if i < 0 {
				keys.ignore(offset)
			}
			r.skip()
		}
		return nil
	})
	if isOtherStruct {
		return r.mismatch(at, v.Type())
	}
	if err == nil && r.in.Err() == nil {
		if !entries.mayIgnoreKeyless(slices.Contains(keys.seen, true), info.rest != nil) {
			return r.mismatch(at, cmp.Or(wrapper, v.Type()))
		}
		err = info.check(r, v, at, &keys, wrapper)
	}
	if err != nil || info.rest == nil {
		return err
	}
	field, err := info.rest.in(v)
	if err != nil {
		return withPath(err, string(info.rest.name))
	}
	field.Set(reflect.ValueOf(rest))
	return nil
}

func (info *structInfo) decodeTuple(r *Reader, v reflect.Value) error {
	at, t := r.in.Offset(), v.Type()
	r.wrapper = nil
	n, ok := r.tupleSize()
	if !ok {
		return r.mismatch(at, t)
	}
	tags := 0
	if info.tagged {
		tags = 1
	}
	if want := len(info.fields) + tags; n != want {
		if info.tagged && n > 0 && r.Term() != any(info.tag) {
			return info.wrongTag(r, at)
		}
		return valueErrorf("%s has %d elements, but %v needs %d", r.describe(r.reread(at)), n, t, want)
	}
	return r.each("tuple", n, 1, func(i, _ int) error {
		if i < tags {
			if tag, ok := r.Term().(gen.Atom); !ok || tag != info.tag {
				return info.wrongTag(r, at)
			}
			return nil
		}
		return info.fields[i-tags].store(r, v)
	})
}

// wrongTag returns the error for the tuple at the given offset, which is not the struct's record.
func (info *structInfo) wrongTag(r *Reader, at int) error {
	return valueErrorf("%s doesn't start with the atom %s of %v", r.describe(r.reread(at)), Format(info.tag), info.typ)
}
