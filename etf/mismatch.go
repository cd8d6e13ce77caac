package etf

import (
	"fmt"
	"math/big"
	"reflect"
	"strings"
)

// WithErlangSyntax returns a target for [Unmarshal], [Convert] and remote calls that stores the term in the value that v
// points to. Its errors show terms in Erlang's syntax instead of Elixir's.
func WithErlangSyntax(v any) any { return &modeTarget{v, func(r *Reader) { r.erlangSyntax = true }} }

// mismatch returns the error for a term that doesn't fit t. The term starts at the given offset.
func (r *Reader) mismatch(at int, t reflect.Type) error { return r.misfit(r.reread(at), t) }

// reread rewinds to the given offset and decodes the term there, for use in an error message.
func (r *Reader) reread(at int) any {
	r.seek(at)
	return r.Term()
}

// misfit is like mismatch for a term that has already been decoded.
func (r *Reader) misfit(term any, t reflect.Type) *ValueError {
	return valueErrorf("%s doesn't fit %v%s", r.describe(term), t, r.remedy(term, t))
}

// describe prints a term for an error message. The default is Elixir's syntax, which most callers are familiar with.
func (r *Reader) describe(term any) string {
	const maxLength = 80
	if r.erlangSyntax {
		return FormatLimit(term, maxLength)
	}
	if m, ok := term.(Map); ok {
		if text := literal(m); text != "" {
			return text
		}
	}
	return FormatElixir(term, maxLength)
}

// literal formats a Decimal, a date or a time as an Elixir literal, even if the date or time is invalid. It returns "" for
// other maps.
func literal(m Map) string {
	number := func(key Atom) int64 {
		n, _ := m.atomKey(key).(int64)
		return n
	}
	date := fmt.Sprintf("%04d-%02d-%02d", number("year"), number("month"), number("day"))
	clock := fmt.Sprintf("%02d:%02d:%02d", number("hour"), number("minute"), number("second"))
	switch m.module() {
	case moduleDate:
		return "~D[" + date + "]"
	case moduleTime:
		return "~T[" + clock + "]"
	case moduleNaiveDateTime:
		return "~N[" + date + " " + clock + "]"
	case moduleDateTime:
		return "~U[" + date + " " + clock + "Z]"
	case moduleDecimal:
		d := elixirDecimal{Struct: moduleDecimal, Sign: int(number("sign")), Coef: m.atomKey("coef"), Exp: int(number("exp"))}
		if _, isLarge := d.Coef.(*big.Int); isLarge {
			return ""
		}
		if text, ok := d.text(); ok {
			return `Decimal.new("` + text + `")`
		}
	}
	return ""
}

// remedy returns advice to add to the error for a term that doesn't fit t, or "" if there is none.
func (r *Reader) remedy(term any, t reflect.Type) string {
	m, _ := term.(Map)
	switch module := m.module(); {
	case isNull(term) && t.Kind() == reflect.Interface:
		return "; use a pointer to a concrete type"
	case isNull(term) && r.erlangSyntax:
		return fmt.Sprintf("; use *%v for a value that may be %s", t, Format(term))
	case isNull(term):
		return fmt.Sprintf("; use *%v for a value that may be nil", t)
	case module == moduleNotLoaded:
		return "; preload this association, or leave out the field"
	case module == moduleDecimal && t.Kind() == reflect.Float64:
		return "; send Decimal.to_float(value)"
	case module == moduleDecimal && intKind(t):
		return "; send Decimal.to_integer(value)"
	case module != "":
		return "; send " + expected(t)
	}
	return erlangRemedy(term, t)
}

// erlangRemedy is like remedy for the values that are usual in Erlang.
func erlangRemedy(term any, t reflect.Type) string {
	tuple, isTuple := term.(Tuple)
	_, isText := Text(term)
	isInfinity := term == any(Atom("infinity"))
	switch {
	case t == timeType:
		return "; send {{Y, M, D}, {H, M, S}}, or text as from calendar:system_time_to_rfc3339/2"
	case t == durationType && isInfinity, t == durationType && isTuple:
		return "; send a number of milliseconds"
	case isText && takesOnlyBytes(t):
		return "; send unicode:characters_to_binary(Text)"
	case len(tuple) > 0:
		return tupleRemedy(tuple, t)
	}
	return ""
}

// takesOnlyBytes reports whether t is a byte slice without text methods.
func takesOnlyBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && isBytes(t) && !planOf(t).uses(asText)
}

// tupleRemedy is like remedy for a tuple that isn't empty.
func tupleRemedy(tuple Tuple, t reflect.Type) string {
	tag, isRecord := tuple[0].(Atom)
	switch {
	case t.Kind() == reflect.String && t != atomType, planOf(t).receive == asText:
		return "; send text"
	case t.Kind() == reflect.Map:
		return "; send a map"
	case t.Kind() == reflect.Slice:
		return "; send a list"
	case isRecord && t.Kind() == reflect.Struct && isPlainStruct(t):
		return fmt.Sprintf(`; send a map, or tag the struct etf:"tuple=%s" for a record`, displayText(tag))
	}
	return ""
}

func intKind(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr }

// expected describes, in the style of a typespec, the terms that can be decoded into t.
func expected(t reflect.Type) string {
	var specs Specs
	spec := specs.Of(t)
	if spec.Type == "named" {
		spec = specs.Named[0].Spec
	}
	switch {
	case spec.Type == "map" && len(spec.Keys) > 0:
		var keys []string
		for _, k := range spec.Keys {
			keys = append(keys, string(k.Key))
		}
		return "a map with the keys " + strings.Join(keys, ", ")
	case spec.Type == "String.t":
		return "text"
	}
	return "a value of the type " + spec.Type + "()"
}

func isNull(term any) bool {
	return term == any(Atom("nil")) || term == any(Atom("undefined")) || term == any(Atom("null"))
}
