package etf

import (
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"slices"

	"gonode/internal/util/wire"
)

// This file reads the conventional values of Erlang's standard library.

// calendarTuple reads {{Y, M, D}, {H, M, S}} or {Y, M, D}, and reports whether the term has that form. The seconds may have a
// fraction. A date before the year 24 is refused, because it could be {H, M, S}.
func (r *Reader) calendarTuple() (d elixirDateTime, ok bool) {
	var parts [2][3]float64
	if tag, size, _ := r.in.Peek2(); tag == tagSmallTuple && size == 3 {
		ok = r.into(&parts[0]) == nil && parts[0][0] >= 24 && parts[0][1] <= 12
	} else {
		ok = r.into(&parts) == nil
	}
	seconds, fraction := math.Modf(parts[1][2])
	parts[1][2] = seconds
	for i, field := range []*int{&d.Year, &d.Month, &d.Day, &d.Hour, &d.Minute, &d.Second} {
		*field = int(parts[i/3][i%3])
		ok = ok && float64(*field) == parts[i/3][i%3]
	}
	d.Struct, d.Microsecond.Value = moduleNaiveDateTime, min(int(math.Round(fraction*1e6)), 999_999)
	return d, ok && fraction >= 0
}

// isAddress reports whether t accepts the tuples of Erlang's inet module. It compares names, to avoid importing package net.
func isAddress(t reflect.Type) bool {
	return slices.Contains([]string{"net.IP", "netip.Addr", "netip.AddrPort", "netip.Prefix"}, t.String())
}

// inetText reads an IP address, {Address, Port} or {Address, PrefixLength} as the text for type t. It returns false for
// other terms.
func (r *Reader) inetText(t reflect.Type) (string, bool) {
	size, _ := r.tupleSize()
	isPair := size == 2
	if isPair {
		size, _ = r.tupleSize()
	}
	var b []byte
	for range size {
		n, ok := r.int()
		if !ok || n < 0 || n >= 1<<(2*min(size, 8)) { // IPv4 has 4 parts of 8 bits, and IPv6 has 8 parts of 16 bits
			return "", false
		}
		if size == 8 {
			b = append(b, byte(n>>8))
		}
		b = append(b, byte(n))
	}
	addr, ok := netip.AddrFromSlice(b)
	if !ok || size > 8 || !isPair {
		return addr.String(), ok && size <= 8
	}
	n, ok := r.int()
	if t == reflect.TypeFor[netip.Prefix]() {
		return fmt.Sprint(addr, "/", n), ok
	}
	return netip.AddrPortFrom(addr, uint16(n)).String(), ok && n == int64(uint16(n))
}

// entryCounts counts the entries of a list that is read as a property list. It is zero for a map.
type entryCounts struct {
	pairs   int // {Key, Value}
	flags   int // atoms, except for nil, undefined and null, which any list may have in place of a value
	tuples  int // other tuples, which may be properties or records
	keyless int // all other terms
}

// isOtherList reports whether nothing suggests a property list, as in a string or a list of records.
func (c entryCounts) isOtherList() bool { return c.pairs+c.flags == 0 && c.tuples+c.keyless > 0 }

// mayIgnoreKeyless reports whether the terms without a key are stray entries, and not the data, as in [ok, #{id => 1}].
// They are if another entry has set a field. Any atom is a valid key for a target that takes all keys, so it needs a pair.
func (c entryCounts) mayIgnoreKeyless(hasSetField, takesAllKeys bool) bool {
	if c.keyless == 0 || hasSetField {
		return true
	}
	return takesAllKeys && c.pairs > 0
}

// eachProperty implements eachPair for a list, by the rules of Erlang's proplists module. An atom stands for {Atom, true}.
// A tuple that isn't a pair is the value of its first element, as for proplists:lookup/2. Other terms are skipped, and the
// caller decides whether that is acceptable.
func (r *Reader) eachProperty(t reflect.Type, f func(key int) error) (entryCounts, error) {
	at := r.in.Offset()
	var counts entryCounts
	err := r.eachElement(t, func(int, int) error {
		entry := r.in.Offset()
		size, _ := r.tupleSize()
		key := r.in.Offset()
		switch {
		case size == 2:
			counts.pairs++
			return f(key)
		case size > 0:
			counts.tuples++
			first := r.encodedAt(key)
			whole := r.encodedAt(entry)
			return r.readAsPair(key, first, whole, f)
		}
		r.in.Seek(entry)
		if !r.IsAtom() {
			counts.keyless++
			r.skip()
			return nil
		}
		if !r.isNull() {
			counts.flags++
		}
		return r.readAsPair(key, r.encodedAt(key), encodedTrue, f)
	})
	if counts.isOtherList() {
		return counts, r.mismatch(at, t)
	}
	if err == nil && r.strict && counts.keyless > 0 {
		return counts, r.mismatch(at, t)
	}
	return counts, err
}

var encodedTrue = []byte{tagSmallAtomUTF8, 4, 't', 'r', 'u', 'e'}

// encodedAt rewinds to an offset, skips the term there, and returns its bytes.
func (r *Reader) encodedAt(at int) []byte {
	r.in.Seek(at)
	r.skip()
	return r.buf[at:r.in.Offset()]
}

// readAsPair calls f with a key and a value in place of the input. at is the key's offset in the real input.
func (r *Reader) readAsPair(at int, key, value []byte, f func(key int) error) error {
	if r.in.Err() != nil {
		return nil
	}
	return r.readFrom(slices.Concat(key, value), func() error { return f(at) })
}

// readFrom calls read with b in place of the input.
func (r *Reader) readFrom(b []byte, read func() error) error {
	in, buf, pending := r.in, r.buf, r.pending
	r.in, r.buf, r.pending = wire.NewReader(b), b, 0
	err := read()
	if r.in.Err() != nil {
		in.Fail(r.in.Err().Error())
	}
	r.in, r.buf, r.pending = in, buf, pending
	return err
}
