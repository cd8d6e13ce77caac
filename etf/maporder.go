package etf

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math/bits"
	"reflect"
	"slices"
)

// sortedPairs yields the keys and values of a map. It sorts strings and integers, so that equal maps have equal encodings.
// Erlang accepts any order, but programs compare and hash the results of Marshal and Format, and keyword lists keep their order.
func sortedPairs(m reflect.Value) iter.Seq2[reflect.Value, reflect.Value] {
	return func(yield func(key, value reflect.Value) bool) {
		if m.Len() > smallMap {
			yieldLargeMap(m, yield)
			return
		}
		keys := m.MapKeys()
		slices.SortFunc(keys, compareKeys)
		for _, key := range keys {
			if !yield(key, m.MapIndex(key)) {
				return
			}
		}
	}
}

// smallMap is the number of keys up to which yieldLargeMap saves less time than it needs for its slices.
const smallMap = 16

// yieldLargeMap implements sortedPairs without allocating each pair, and without looking up each key.
func yieldLargeMap(m reflect.Value, yield func(key, value reflect.Value) bool) {
	keys, values := newSlice(m.Type().Key(), m.Len()), newSlice(m.Type().Elem(), m.Len())
	for i, pair := 0, m.MapRange(); pair.Next(); i++ {
		keys.Index(i).SetIterKey(pair)
		values.Index(i).SetIterValue(pair)
	}
	for _, i := range sortedIndexes(keys) {
		if !yield(keys.Index(int(i)), values.Index(int(i))) {
			return
		}
	}
}

func newSlice(element reflect.Type, n int) reflect.Value {
	return reflect.MakeSlice(reflect.SliceOf(element), n, n)
}

// sortedIndexes returns the indexes of a slice of keys, in the order of those keys.
//
// Sorting plain numbers is several times faster than comparing the keys. So it first sorts numbers that have the leading bits
// of a key above its index, and only compares the keys that are equal in those bits.
func sortedIndexes(keys reflect.Value) []uint64 {
	order := ranks(keys)
	var differing uint64
	for _, rank := range order {
		differing |= rank ^ order[0]
	}
	indexMask := uint64(1)<<bits.Len(uint(len(order))) - 1
	for i, rank := range order {
		order[i] = rank<<bits.LeadingZeros64(differing)&^indexMask | uint64(i)
	}
	slices.Sort(order)
	for rest := order; len(rest) > 0; {
		rank, n := rest[0]&^indexMask, 0
		for ; n < len(rest) && rest[n]&^indexMask == rank; n++ {
			rest[n] &= indexMask
		}
		if n > 1 {
			slices.SortFunc(rest[:n], func(a, b uint64) int { return compareKeys(keys.Index(int(a)), keys.Index(int(b))) })
		}
		rest = rest[n:]
	}
	return order
}

// ranks returns a number for each key. A smaller key never has a larger number.
func ranks(keys reflect.Value) []uint64 {
	ranks := make([]uint64, keys.Len())
	shared := sharedPrefix(keys)
	for i := range ranks {
		switch key := keys.Index(i); {
		case key.Kind() == reflect.String:
			var head [8]byte
			copy(head[:], key.String()[shared:])
			ranks[i] = binary.BigEndian.Uint64(head[:])
		case key.CanInt():
			ranks[i] = uint64(key.Int()) ^ 1<<63
		case key.CanUint():
			ranks[i] = key.Uint()
		}
	}
	return ranks
}

// sharedPrefix returns the number of bytes with which all keys begin, if they are strings.
func sharedPrefix(keys reflect.Value) int {
	if keys.Type().Elem().Kind() != reflect.String {
		return 0
	}
	prefix := keys.Index(0).String()
	for i := 1; i < keys.Len() && prefix != ""; i++ {
		key, n := keys.Index(i).String(), 0
		for n < min(len(key), len(prefix)) && key[n] == prefix[n] {
			n++
		}
		prefix = prefix[:n]
	}
	return len(prefix)
}

func compareKeys(a, b reflect.Value) int {
	switch {
	case a.Kind() == reflect.String:
		return cmp.Compare(a.String(), b.String())
	case a.CanInt():
		return cmp.Compare(a.Int(), b.Int())
	case a.CanUint():
		return cmp.Compare(a.Uint(), b.Uint())
	}
	return 0
}
