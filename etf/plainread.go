package etf

import (
	"reflect"
	"unicode/utf8"
)

// Building a term only to convert it with Plain takes twice the time and memory. So this file reads text, lists and ordinary maps
// directly. It starts again with the term for anything else, including all errors. TestPlainIsReadDirectly compares the two.

// directLevels limits how many levels of containers are read directly, because each of them may have to start again.
const directLevels = 8

// withDirectObjects wraps the decodeFunc of the map type t so that it reads a map[string]any directly.
func withDirectObjects(t reflect.Type, decode decodeFunc) decodeFunc {
	if t != reflect.TypeFor[map[string]any]() {
		return decode
	}
	return func(r *Reader, v reflect.Value) error {
		if tag, _, _ := r.in.Peek2(); tag == tagMap && !r.isDecimal {
			if object, ok := r.plainContainer(directLevels); ok {
				v.Set(reflect.ValueOf(object))
				return nil
			}
		}
		return decode(r, v)
	}
}

// plain reads a term, and returns what Plain would return for it. levels is as in directLevels.
func (r *Reader) plain(levels int) (any, error) {
	switch tag, _, _ := r.in.Peek2(); {
	case tag == tagBinary:
		at := r.in.Offset()
		if text, _ := r.text(); utf8.ValidString(text) {
			r.reserve(1, headerSize)
			return text, nil
		}
		r.in.Seek(at)
	case levels > 0 && (tag == tagList || tag == tagMap):
		if plain, ok := r.plainContainer(levels - 1); ok {
			return plain, nil
		}
	}
	before := r.memory
	term := r.keptTerm()
	r.reserve(1, uintptr(r.memory-before)) // Plain makes a copy
	if r.in.Err() != nil {
		return nil, nil
	}
	return Plain(term)
}

// plainContainer reads a list or a map. If that needs another rule of Plain, it reads nothing and returns false.
func (r *Reader) plainContainer(levels int) (plain any, ok bool) {
	at, depth, left, pending, memory := r.in.Offset(), r.depth, r.left, r.pending, r.memory
	r.reserve(1, headerSize)
	if tag, n := r.in.Uint8(), r.in.Uint32(); tag == tagList {
		plain, ok = r.plainElements(n, levels)
	} else {
		plain, ok = r.plainPairs(n, levels)
	}
	if ok && r.in.Err() == nil {
		return plain, true
	}
	r.in.Seek(at)
	r.depth, r.left, r.pending, r.memory = depth, left, pending, memory
	return nil, false
}

func (r *Reader) plainElements(n uint32, levels int) (_ []any, ok bool) {
	if !r.openTerms("list", uint64(n), 1) {
		return nil, false
	}
	list := make([]any, n)
	for i := range list {
		r.pending--
		element, err := r.plain(levels)
		if err != nil || r.in.Err() != nil {
			return nil, false
		}
		list[i] = element
	}
	r.pending--
	r.close()
	return list, r.in.Uint8() == tagNil
}

func (r *Reader) plainPairs(n uint32, levels int) (_ map[string]any, ok bool) {
	if !r.open("map", 2*uint64(n), 0) || !r.reserve(max(int(n), goMapGroup), 2*interfaceSize) {
		return nil, false
	}
	object := make(map[string]any, n)
	for range n {
		r.pending -= 2
		if tag, _, _ := r.in.Peek2(); tag != tagBinary && !r.IsAtom() {
			return nil, false
		}
		key, _ := r.text()
		if key == string(structKey) || !utf8.ValidString(key) {
			return nil, false
		}
		value, err := r.plain(levels)
		if err != nil || r.in.Err() != nil {
			return nil, false
		}
		object[key] = value
	}
	r.close()
	return object, len(object) == int(n) // otherwise, two keys have the same text
}
