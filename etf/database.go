package etf

import (
	"database/sql/driver"
	"errors"
	"math/big"
	"reflect"
	"strconv"
	"time"

	"gonode/internal/util/safe"
)

// adaptColumn adapts a nullable database column type, such as pgtype.Numeric, through its Scan and Value methods. It
// returns nil for other types with these methods, such as structs that are stored as JSON.
func adaptColumn(t reflect.Type) *adapter {
	if !hasColumnMethods(t) || !hasField(t, reflect.StructField.IsExported) {
		return nil
	}
	var array decodeFunc
	if o := optionalOf(t); o != nil {
		value := t.FieldByIndex(o.value).Type
		if value.Kind() != reflect.Array || hasText(value, textMarshalerType) {
			return nil // a struct like sql.NullString needs no adapter; optionalOf covers it
		}
		array = o.decoder(t)
	}
	p := reflect.New(t)
	if got, err := scan(p, nil); got != nil || err != nil { // it can't be NULL
		return nil
	}
	c := column{name: t.Name(), array: array}
	if hasText(t, textMarshalerType) {
		if text, err := marshalText(p.Elem()); err == nil && string(text) != "null" {
			return nil // its own text covers NULL
		}
	} else if got, err := scan(p, time.Unix(0, 0).UTC()); err == nil {
		_, c.isTime = got.(time.Time)
	}
	a := &adapter{as: stringType, value: c.value, store: c.store, hasFields: true}
	if c.isTime {
		a.as = timeType
	}
	return a
}

// hasColumnMethods reports whether t converts itself to and from both JSON and a database's values.
func hasColumnMethods(t reflect.Type) bool {
	return hasJSON(t) && reflect.PointerTo(t).Implements(scannerType) && encodesItself(t, valuerType)
}

// column converts the values of a type that adaptColumn has accepted.
type column struct {
	name   string     // the Go type's name, which matches the SQL type's
	isTime bool       // the type's Value method returns a time.Time
	array  decodeFunc // the decoder for a type that wraps an array, such as pgtype.UUID; otherwise nil
}

func (c column) value(v reflect.Value) (any, error) {
	value, err := v.Interface().(driver.Valuer).Value()
	if err != nil {
		return nil, &ValueError{What: "Value of " + v.Type().String(), Err: err}
	}
	at, isTime := value.(time.Time)
	if !isTime || !c.isTime {
		return present(value), nil
	}
	switch c.name { // these SQL types have no time zone
	case "Date":
		return timeForm{module: moduleDate}.encode(presentTime(wallClockAsUTC(at)))
	case "Timestamp":
		return presentTime(wallClockAsUTC(at)), nil
	}
	return present(value), nil
}

func wallClockAsUTC(t time.Time) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC)
}

func (c column) store(r *Reader, v reflect.Value) error {
	start := *r
	term := r.Term()
	if r.in.Err() != nil {
		return nil
	}
	if err := c.scan(v, term); err == nil {
		return nil
	}
	if c.array != nil && !isPrintableBinary(term) { // try the term as the raw bytes
		*r = start
		if err := c.array(r, v); err == nil {
			return nil
		}
	}
	return r.misfit(term, v.Type())
}

func isPrintableBinary(term any) bool {
	b, ok := term.([]byte)
	return ok && isMeantAsText(string(b))
}

// takesInstant reports whether the column can store a term as a time.Time. A date only takes {Y, M, D} in that way, because
// it would drop the time of day of other terms.
func (c column) takesInstant(term any) bool {
	tuple, _ := term.(Tuple)
	return c.isTime && (c.name != "Date" || len(tuple) == 3)
}

// scan passes a term to the Scan method of v.
func (c column) scan(v reflect.Value, term any) error {
	if isNull(term) {
		_, err := scan(v.Addr(), nil)
		return err
	}
	var value any
	if text, ok := scalarText(term); ok {
		value = text
	}
	if _, isText := Text(term); isText && c.isTime { // let Scan parse the string before trying ISO 8601
		if got, err := scan(v.Addr(), value); err == nil && got != nil {
			return nil
		}
	}
	if c.takesInstant(term) {
		if at, err := instantOf(term); err == nil {
			value = at
		}
	}
	got, err := scan(v.Addr(), value)
	if err == nil && got == nil {
		return errors.New("the value would be NULL")
	}
	return err
}

// scan passes value to the Scan method of p, and returns the result of calling Value afterwards.
func scan(p reflect.Value, value any) (got any, err error) {
	err = safe.Recover(func() error {
		if err := p.Interface().(interface{ Scan(any) error }).Scan(value); err != nil {
			return err
		}
		got, err = p.Interface().(driver.Valuer).Value()
		return err
	})
	return got, err
}

// hasScanMethod reports whether a database driver can scan into a value of type t.
func hasScanMethod(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(scannerType) || isContainerColumn(t)
}

// isContainerColumn reports whether t has one of the methods that pgx uses to scan an array, a range or an hstore. The
// zero value of such a type represents NULL.
func isContainerColumn(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	_, isArray := p.MethodByName("ScanIndex")
	_, isRange := p.MethodByName("ScanNull")
	_, isHstore := p.MethodByName("ScanHstore")
	return isArray || isRange || isHstore
}

// scalarText converts a number, a string, or a struct such as Decimal to text. It avoids scientific notation.
func scalarText(term any) (text string, ok bool) {
	switch term := term.(type) {
	case int64, *big.Int:
		return integerText(term)
	case float64:
		return strconv.FormatFloat(term, 'f', -1, 64), true
	case Map:
		if term.module() == moduleDecimal {
			var d elixirDecimal
			if Convert(term, &d) != nil {
				return "", false
			}
			return d.plain()
		}
	}
	err := Convert(term, &text)
	return text, err == nil && !isLongNumber(text)
}
