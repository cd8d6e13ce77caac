package etf

import (
	"math/big"
	"reflect"
	"time"

	"ergo.services/ergo/gen"
)

// Ecto and pgtype represent three PostgreSQL types differently: interval, range and time. The pgtype types can be
// decoded from Ecto's structs as well as from a map of their own fields. They are encoded as Ecto's structs only if a
// tag option selects that.

const (
	moduleInterval gen.Atom = "Elixir.Postgrex.Interval"
	moduleRange    gen.Atom = "Elixir.Postgrex.Range"
)

type (
	postgrexInterval struct {
		_                             struct{} `etf:"struct=Postgrex.Interval"`
		Months, Days, Secs, Microsecs int64
	}
	postgrexRange struct {
		_                              struct{} `etf:"struct=Postgrex.Range"`
		Lower, Upper                   any      `etf:",required"` // a value, :unbound or :empty
		LowerInclusive, UpperInclusive bool     `etf:",required"`
	}

	// pgInterval and pgTime mirror pgtype.Interval and pgtype.Time, so that reflect can convert to and from those types.
	pgInterval struct {
		Microseconds int64
		Days, Months int32
		Valid        bool
	}
	pgTime struct {
		Microseconds int64
		Valid        bool
	}
)

// The values of pgtype.BoundType, and the atoms that Postgrex uses for a bound without a value.
const (
	boundInclusive = 'i'
	boundExclusive = 'e'
	boundUnbounded = 'U'
	boundEmpty     = 'E'

	atomUnbound    gen.Atom = "unbound"
	atomEmptyRange gen.Atom = "empty"
)

func isInterval(t reflect.Type) bool { return isColumnLike[pgInterval](t) }

func isTimeOfDay(t reflect.Type) bool { return isColumnLike[pgTime](t) && t.Name() == "Time" }

func isColumnLike[T any](t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.ConvertibleTo(reflect.TypeFor[T]()) && hasScanMethod(t)
}

// isRange reports whether t is a pgtype.Range, whose fields are Lower, Upper, LowerType, UpperType and Valid.
func isRange(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.NumField() == 5 && t.Field(0).Name == "Lower" && t.Field(1).Name == "Upper" &&
		t.Field(2).Name == "LowerType" && t.Field(3).Name == "UpperType" && t.Field(4).Name == "Valid" &&
		t.Field(2).Type.Kind() == reflect.Uint8 && t.Field(3).Type == t.Field(2).Type &&
		t.Field(4).Type.Kind() == reflect.Bool && hasScanMethod(t)
}

// acceptEcto extends decode to also accept the structs that Ecto uses for t's PostgreSQL type, if there are any.
func acceptEcto(t reflect.Type, decode decodeFunc) decodeFunc {
	var structs map[gen.Atom]decodeFunc
	switch {
	case isInterval(t):
		structs = map[gen.Atom]decodeFunc{moduleInterval: decodeInterval, moduleDuration: decodeInterval}
	case isTimeOfDay(t):
		structs = map[gen.Atom]decodeFunc{moduleTime: decodeTimeOfDay}
	case isRange(t):
		structs = map[gen.Atom]decodeFunc{moduleRange: decodeRange}
	default:
		return decode
	}
	return func(r *Reader, v reflect.Value) error {
		if module, _ := r.module(); structs[module] != nil {
			return structs[module](r, v)
		}
		return decode(r, v)
	}
}

// forEcto returns a converter from t to the Ecto struct that the options select, or nil.
func (c conversion) forEcto(t reflect.Type, levels int) *converter {
	var convert convertFunc
	spec := typeOf("map")
	switch {
	case c.postgrex && isInterval(t):
		convert = c.interval
	case c.duration && isInterval(t):
		convert, spec = c.interval, typeOf("Duration.t")
	case c.time != nil && c.time.module == moduleTime && isTimeOfDay(t):
		convert, spec = c.timeOfDay, typeOf("Time.t")
	case c.postgrex && isRange(t):
		bound := c.forType(t.Field(0).Type, levels-1)
		convert = func(v reflect.Value) (any, error) { return rangeOf(v, bound) }
	default:
		return nil
	}
	return newConverter(spec.orNil(), func(v reflect.Value) (any, error) {
		if !v.Field(t.NumField() - 1).Bool() {
			return nil, nil
		}
		return convert(v)
	})
}

func (c conversion) interval(v reflect.Value) (any, error) {
	i := v.Convert(reflect.TypeFor[pgInterval]()).Interface().(pgInterval)
	seconds, fraction := i.Microseconds/1e6, i.Microseconds%1e6
	if c.postgrex {
		return postgrexInterval{Months: int64(i.Months), Days: int64(i.Days), Secs: seconds, Microsecs: fraction}, nil
	}
	d := durationOf(time.Duration(fraction) * time.Microsecond)
	d.Month, d.Day, d.Second = int64(i.Months), int64(i.Days), seconds
	return d, nil
}

// decodeInterval decodes a Postgrex.Interval or a Duration.
func decodeInterval(r *Reader, v reflect.Value) error {
	at := r.in.Offset()
	var d elixirDuration
	var err error
	if module, _ := r.module(); module == moduleDuration {
		err = r.into(&d)
	} else {
		var i postgrexInterval
		err = r.into(&i)
		d.Month, d.Day, d.Second, d.Microsecond.Value = i.Months, i.Days, i.Secs, int(i.Microsecs)
	}
	if err != nil {
		return err
	}
	times := func(n, unit int64) *big.Int { return new(big.Int).Mul(big.NewInt(n), big.NewInt(unit)) }
	fits := true
	sum := func(bits uint, first int64, others ...*big.Int) int64 {
		total := big.NewInt(first)
		for _, n := range others {
			total.Add(total, n)
		}
		n := total.Int64()
		fits = fits && total.IsInt64() && n<<(64-bits)>>(64-bits) == n
		return n
	}
	i := pgInterval{
		Months:       int32(sum(32, d.Month, times(d.Year, 12))),
		Days:         int32(sum(32, d.Day, times(d.Week, 7))),
		Microseconds: sum(64, int64(d.Microsecond.Value), times(d.Hour, 3600e6), times(d.Minute, 60e6), times(d.Second, 1e6)),
		Valid:        true,
	}
	if !fits {
		return valueErrorf("%s is too long for %v", r.describe(r.reread(at)), v.Type())
	}
	v.Set(reflect.ValueOf(i).Convert(v.Type()))
	return nil
}

// midnight returns the time that ~T[00:00:00] is decoded to.
func midnight() time.Time { return time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC) }

func (c conversion) timeOfDay(v reflect.Value) (any, error) {
	microseconds := v.Field(0).Int()
	if microseconds < 0 || microseconds >= (24*time.Hour).Microseconds() { // PostgreSQL allows 24:00:00, but Elixir doesn't
		return nil, valueErrorf("%d microseconds after midnight is out of range for a Time, which ends at 23:59:59.999999", microseconds)
	}
	return c.time.encode(midnight().Add(time.Duration(microseconds) * time.Microsecond))
}

func decodeTimeOfDay(r *Reader, v reflect.Value) error {
	var at time.Time
	err := r.into(&at)
	if err == nil {
		v.Set(reflect.ValueOf(pgTime{at.Sub(midnight()).Microseconds(), true}).Convert(v.Type()))
	}
	return err
}

// rangeOf converts a pgtype.Range. If bound is not nil, it is applied to both bounds.
func rangeOf(v reflect.Value, bound *converter) (any, error) {
	var bounds [2]any
	kinds := [2]uint64{v.Field(2).Uint(), v.Field(3).Uint()}
	for i, kind := range kinds {
		var err error
		switch {
		case kind == boundUnbounded:
			bounds[i] = atomUnbound
		case kind == boundEmpty && kinds[0] == kinds[1]:
			bounds[i] = atomEmptyRange
		case kind != boundInclusive && kind != boundExclusive:
			return nil, valueErrorf("%v has invalid bound types", v.Type())
		case bound != nil:
			bounds[i], err = bound.convert(reflect.ValueOf(present(v.Field(i).Interface())))
		default:
			bounds[i] = present(v.Field(i).Interface())
		}
		if err != nil {
			return nil, err
		}
		if Equal(bounds[i], nil) { // Postgrex would treat nil as :unbound
			return nil, valueErrorf("%v has a bound that is NULL", v.Type())
		}
	}
	return postgrexRange{
		Lower: bounds[0], LowerInclusive: kinds[0] == boundInclusive,
		Upper: bounds[1], UpperInclusive: kinds[1] == boundInclusive,
	}, nil
}

// decodeRange decodes a Postgrex.Range.
func decodeRange(r *Reader, v reflect.Value) error {
	var in postgrexRange
	if err := r.into(&in); err != nil || r.in.Err() != nil {
		return err
	}
	if (in.Lower == any(atomEmptyRange)) != (in.Upper == any(atomEmptyRange)) {
		return valueErrorf("only one bound of the range is :empty")
	}
	v.SetZero()
	for i, bound := range []any{in.Lower, in.Upper} {
		kind := boundExclusive
		switch {
		case bound == any(atomEmptyRange):
			kind = boundEmpty
		case bound == any(atomUnbound) || isNull(bound):
			kind = boundUnbounded
		default:
			if []bool{in.LowerInclusive, in.UpperInclusive}[i] {
				kind = boundInclusive
			}
			if err := Convert(bound, v.Field(i).Addr().Interface()); err != nil {
				return withPath(err, []string{"lower", "upper"}[i])
			}
		}
		v.Field(2 + i).SetUint(uint64(kind))
	}
	v.Field(4).SetBool(true)
	return nil
}
