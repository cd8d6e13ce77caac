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
// fraction.
func (r *Reader) calendarTuple() (elixirDateTime, bool) {
	date, clock, ok := r.calendarNumbers()
	if !ok {
		return elixirDateTime{}, false
	}
	seconds, fraction := math.Modf(clock[2])
	if fraction < 0 || !areIntegers(date[0], date[1], date[2], clock[0], clock[1], seconds) {
		return elixirDateTime{}, false
	}
	microseconds := min(int(math.Round(fraction*1e6)), 999_999)
	return elixirDateTime{
		elixirKind:  elixirKind{Struct: moduleNaiveDateTime},
		elixirDay:   elixirDay{int(date[0]), int(date[1]), int(date[2])},
		elixirClock: elixirClock{int(clock[0]), int(clock[1]), int(seconds), elixirMicrosecond{Value: microseconds}},
	}, true
}

// calendarNumbers reads the numbers for calendarTuple. A date before the year 24 is refused, because it could be {H, M, S}.
func (r *Reader) calendarNumbers() (date, clock [3]float64, ok bool) {
	var parts [2][3]float64
	if tag, size, _ := r.in.Peek2(); tag != tagSmallTuple || size != 3 {
		err := r.into(&parts)
		return parts[0], parts[1], err == nil
	}
	if r.into(&parts[0]) != nil {
		return date, clock, false
	}
	date = parts[0]
	year, month := date[0], date[1]
	return date, clock, year >= 24 && month <= 12
}

func areIntegers(numbers ...float64) bool {
	return !slices.ContainsFunc(numbers, func(n float64) bool { return float64(int(n)) != n })
}

// isAddress reports whether t accepts the tuples of Erlang's inet module. It compares names, to avoid importing package net.
func isAddress(t reflect.Type) bool {
	return slices.Contains([]string{"net.IP", "netip.Addr", "netip.AddrPort", "netip.Prefix"}, t.String())
}

// inetText reads an IP address, {Address, Port} or {Address, PrefixLength} as the text for type t. It returns false for
// other terms.
func (r *Reader) inetText(t reflect.Type) (string, bool) {
	size, _ := r.tupleSize()
	if size != 2 {
		addr, ok := r.inetAddress(size)
		return addr.String(), ok
	}
	size, _ = r.tupleSize()
	addr, ok := r.inetAddress(size)
	if !ok {
		return "", false
	}
	n, ok := r.int()
	if !ok {
		return "", false
	}
	if t == reflect.TypeFor[netip.Prefix]() {
		return fmt.Sprint(addr, "/", n), true
	}
	if n < 0 || n > math.MaxUint16 {
		return "", false
	}
	return netip.AddrPortFrom(addr, uint16(n)).String(), true
}

// inetAddress reads the elements of a tuple of the given size. IPv4 has 4 parts of 8 bits, and IPv6 has 8 parts of 16 bits.
func (r *Reader) inetAddress(size int) (netip.Addr, bool) {
	bits := min(2*size, 16)
	var b []byte
	for range size {
		n, ok := r.int()
		if !ok || n < 0 || n >= 1<<bits {
			return netip.Addr{}, false
		}
		if size == 8 {
			b = append(b, byte(n>>8))
		}
		b = append(b, byte(n))
	}
	addr, ok := netip.AddrFromSlice(b)
	return addr, ok && size <= 8 // 16 parts aren't the bytes of an IPv6 address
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

// fitsMap reports whether the list can be stored in a target that takes any key. Terms without a key are only ignored next to
// a pair. Without one, they are more likely to be the data, as in [ok, #{id => 1}].
func (c entryCounts) fitsMap() bool { return c.keyless == 0 || c.pairs > 0 }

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
	isStrict := r.strict || r.isOptions
	if err == nil && isStrict && counts.keyless > 0 {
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
	r.in = wire.NewReader(b)
	r.buf = b
	r.pending = 0
	err := read()
	if r.in.Err() != nil {
		in.Fail(r.in.Err().Error())
	}
	r.in, r.buf, r.pending = in, buf, pending
	return err
}
