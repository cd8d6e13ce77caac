package etf

import (
	"math"
	"math/big"
	"reflect"
	"time"
)

// Ecto and pgtype represent three PostgreSQL types differently: interval, range and time. The pgtype types can be
// decoded from Ecto's structs as well as from a map of their own fields. They are encoded as Ecto's structs only if a
// tag option selects that.

const (
	moduleInterval Atom = "Elixir.Postgrex.Interval"
	moduleRange    Atom = "Elixir.Postgrex.Range"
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

	atomUnbound    Atom = "unbound"
	atomEmptyRange Atom = "empty"
)

func isInterval(t reflect.Type) bool { return isColumnLike[pgInterval](t) }

func isTimeOfDay(t reflect.Type) bool { return isColumnLike[pgTime](t) && t.Name() == "Time" }

func isColumnLike[T any](t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.ConvertibleTo(reflect.TypeFor[T]()) && hasScanMethod(t)
}

// rangeFields are the fields of a pgtype.Range.
var rangeFields = []string{"Lower", "Upper", "LowerType", "UpperType", "Valid"}

// The indexes of rangeFields.
const (
	rangeLower = iota
	rangeUpper
	rangeLowerType
	rangeUpperType
	rangeValid
)

// isRange reports whether t is a pgtype.Range.
func isRange(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || t.NumField() != len(rangeFields) {
		return false
	}
	for i, name := range rangeFields {
		if t.Field(i).Name != name {
			return false
		}
	}
	boundType := t.Field(rangeLowerType).Type
	if boundType.Kind() != reflect.Uint8 || t.Field(rangeUpperType).Type != boundType {
		return false
	}
	return t.Field(rangeValid).Type.Kind() == reflect.Bool && hasScanMethod(t)
}

// acceptEcto extends decode to also accept the structs that Ecto uses for t's PostgreSQL type, if there are any.
func acceptEcto(t reflect.Type, decode decodeFunc) decodeFunc {
	var structs map[Atom]decodeFunc
	switch {
	case isInterval(t):
		structs = map[Atom]decodeFunc{moduleInterval: decodeInterval, moduleDuration: decodeInterval}
	case isTimeOfDay(t):
		structs = map[Atom]decodeFunc{moduleTime: decodeTimeOfDay}
	case isRange(t):
		structs = map[Atom]decodeFunc{moduleRange: decodeRange}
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
		convert = c.interval
		spec = typeOf("Duration.t")
	case c.time != nil && c.time.module == moduleTime && isTimeOfDay(t):
		convert = c.timeOfDay
		spec = typeOf("Time.t")
	case c.postgrex && isRange(t):
		bound := c.forType(t.Field(rangeLower).Type, levels-1)
		convert = func(v reflect.Value) (any, error) { return rangeOf(v, bound) }
	default:
		return nil
	}
	return newConverter(spec.orNil(), func(v reflect.Value) (any, error) {
		if valid := v.Field(t.NumField() - 1); !valid.Bool() {
			return nil, nil
		}
		return convert(v)
	})
}

func (c conversion) interval(v reflect.Value) (any, error) {
	i := v.Convert(reflect.TypeFor[pgInterval]()).Interface().(pgInterval)
	seconds := i.Microseconds / 1e6
	fraction := i.Microseconds % 1e6
	if c.postgrex {
		return postgrexInterval{Months: int64(i.Months), Days: int64(i.Days), Secs: seconds, Microsecs: fraction}, nil
	}
	d := durationOf(time.Duration(fraction) * time.Microsecond)
	d.Month = int64(i.Months)
	d.Day = int64(i.Days)
	d.Second = seconds
	return d, nil
}

// decodeInterval decodes a Postgrex.Interval or a Duration.
func decodeInterval(r *Reader, v reflect.Value) error {
	at := r.in.Offset()
	d, err := r.interval()
	if err != nil {
		return err
	}
	months := big.NewInt(d.Month)
	addUnits(months, d.Year, 12)
	days := big.NewInt(d.Day)
	addUnits(days, d.Week, 7)
	microseconds := big.NewInt(int64(d.Microsecond.Value))
	addUnits(microseconds, d.Second, 1e6)
	addUnits(microseconds, d.Minute, 60e6)
	addUnits(microseconds, d.Hour, 3600e6)
	if !isInt32(months) || !isInt32(days) || !microseconds.IsInt64() {
		return valueErrorf("%s is too long for %v", r.describe(r.reread(at)), v.Type())
	}
	i := pgInterval{
		Months:       int32(months.Int64()),
		Days:         int32(days.Int64()),
		Microseconds: microseconds.Int64(),
		Valid:        true,
	}
	v.Set(reflect.ValueOf(i).Convert(v.Type()))
	return nil
}

// interval reads a Postgrex.Interval or a Duration.
func (r *Reader) interval() (elixirDuration, error) {
	if module, _ := r.module(); module == moduleDuration {
		var d elixirDuration
		err := r.into(&d)
		return d, err
	}
	var i postgrexInterval
	err := r.into(&i)
	microsecond := elixirMicrosecond{Value: int(i.Microsecs)}
	return elixirDuration{Month: i.Months, Day: i.Days, Second: i.Secs, Microsecond: microsecond}, err
}

// addUnits adds n times unit to total.
func addUnits(total *big.Int, n, unit int64) {
	total.Add(total, new(big.Int).Mul(big.NewInt(n), big.NewInt(unit)))
}

func isInt32(n *big.Int) bool {
	return n.IsInt64() && n.Int64() >= math.MinInt32 && n.Int64() <= math.MaxInt32
}

// midnight returns the time that ~T[00:00:00] is decoded to.
func midnight() time.Time { return time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC) }

func (c conversion) timeOfDay(v reflect.Value) (any, error) {
	microseconds := v.Field(0).Int()
	if microseconds < 0 || microseconds >= (24*time.Hour).Microseconds() { // PostgreSQL allows 24:00:00, but Elixir doesn't
		return nil, valueErrorf("%d microseconds after midnight is out of range for a Time, which ends at 23:59:59.999999",
			microseconds)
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
	lowerType := v.Field(rangeLowerType).Uint()
	upperType := v.Field(rangeUpperType).Uint()
	if lowerType == boundEmpty && upperType == boundEmpty {
		return postgrexRange{Lower: atomEmptyRange, Upper: atomEmptyRange}, nil
	}
	lower, err := boundOf(v, rangeLower, lowerType, bound)
	if err != nil {
		return nil, err
	}
	upper, err := boundOf(v, rangeUpper, upperType, bound)
	if err != nil {
		return nil, err
	}
	return postgrexRange{
		Lower: lower, LowerInclusive: lowerType == boundInclusive,
		Upper: upper, UpperInclusive: upperType == boundInclusive,
	}, nil
}

// boundOf converts the bound in the given field of the range v, which is not empty. c may be nil.
func boundOf(v reflect.Value, field int, boundType uint64, c *converter) (any, error) {
	if boundType == boundUnbounded {
		return atomUnbound, nil
	}
	if boundType != boundInclusive && boundType != boundExclusive {
		return nil, valueErrorf("%v has invalid bound types", v.Type())
	}
	bound := present(v.Field(field).Interface())
	if c != nil {
		var err error
		if bound, err = c.convert(reflect.ValueOf(bound)); err != nil {
			return nil, err
		}
	}
	if Equal(bound, nil) { // Postgrex would treat nil as :unbound
		return nil, valueErrorf("%v has a bound that is NULL", v.Type())
	}
	return bound, nil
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
	if err := storeBound(v.Field(rangeLower), v.Field(rangeLowerType), in.Lower, in.LowerInclusive); err != nil {
		return withPath(err, "lower")
	}
	if err := storeBound(v.Field(rangeUpper), v.Field(rangeUpperType), in.Upper, in.UpperInclusive); err != nil {
		return withPath(err, "upper")
	}
	v.Field(rangeValid).SetBool(true)
	return nil
}

// storeBound stores a bound of a Postgrex.Range in the two fields that a pgtype.Range has for it.
func storeBound(value, boundType reflect.Value, bound any, isInclusive bool) error {
	if bound == any(atomEmptyRange) {
		boundType.SetUint(boundEmpty)
		return nil
	}
	if bound == any(atomUnbound) || isNull(bound) {
		boundType.SetUint(boundUnbounded)
		return nil
	}
	if err := Convert(bound, value.Addr().Interface()); err != nil {
		return err
	}
	if isInclusive {
		boundType.SetUint(boundInclusive)
	} else {
		boundType.SetUint(boundExclusive)
	}
	return nil
}
