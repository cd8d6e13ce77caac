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

// eachProperty implements eachPair for a list, by the rules of Erlang's proplists module. An atom stands for {Atom, true}.
// A tuple that isn't a pair is the value of its first element, as for proplists:lookup/2, and other terms are ignored. A
// list that has only such tuples and other terms, such as a string or a list of records, is refused.
func (r *Reader) eachProperty(t reflect.Type, f func(key int) error) error {
	at := r.in.Offset()
	var hasEntry, hasProperty, hasIgnored bool
	err := r.eachElement(t, func(int, int) error {
		entry, isAtom := r.in.Offset(), r.IsAtom()
		size, _ := r.tupleSize()
		key := r.in.Offset()
		hasEntry, hasProperty = true, hasProperty || isAtom || size == 2
		switch {
		case size == 2:
			return f(key)
		case size == 0 && !isAtom:
			r.in.Seek(entry)
			r.skip()
			hasIgnored = true
			return nil
		}
		r.skip()
		pair, value := slices.Clip(r.buf[key:r.in.Offset()]), []byte{tagSmallAtomUTF8, 4, 't', 'r', 'u', 'e'}
		if !isAtom {
			r.in.Seek(entry)
			r.skip()
			value = r.buf[entry:r.in.Offset()]
		}
		if r.in.Err() != nil {
			return nil
		}
		return r.readFrom(append(pair, value...), func() error { return f(key) })
	})
	if hasEntry && !hasProperty || err == nil && hasIgnored && r.strict {
		return r.mismatch(at, t)
	}
	return err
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
