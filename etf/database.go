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
	p := reflect.New(t)
	if !hasJSON(t) || !p.Type().Implements(scannerType) || !encodesItself(t, valuerType) ||
		!hasField(t, reflect.StructField.IsExported) {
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
	if got, err := scan(p, nil); got != nil || err != nil {
		return nil
	}
	c := column{name: t.Name(), array: array}
	if hasText(t, textMarshalerType) {
		if text, err := marshalText(p.Elem()); err == nil && string(text) != "null" {
			return nil
		}
	} else if got, err := scan(p, time.Unix(0, 0).UTC()); err == nil {
		_, c.isTime = got.(time.Time)
	}
	f := &adapter{as: stringType, value: c.value, store: c.store, hasFields: true}
	if c.isTime {
		f.as = timeType
	}
	return f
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
	// These SQL types have no time zone, so keep the wall clock time and treat it as UTC.
	if isTime && c.isTime && (c.name == "Date" || c.name == "Timestamp") {
		value = time.Date(at.Year(), at.Month(), at.Day(), at.Hour(), at.Minute(), at.Second(), at.Nanosecond(), time.UTC)
		if c.name == "Date" {
			return timeForm{module: moduleDate}.encode(present(value).(time.Time))
		}
	}
	return present(value), nil
}

func (c column) store(r *Reader, v reflect.Value) error {
	start := *r
	term := r.Term()
	if r.in.Err() != nil || c.scan(v, term) == nil {
		return nil
	}
	if text, isBinary := term.([]byte); c.array != nil && !(isBinary && isMeantAsText(string(text))) {
		*r = start
		if c.array(r, v) == nil {
			return nil
		}
	}
	return r.misfit(term, v.Type())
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
	if tuple, _ := term.(Tuple); c.isTime && (c.name != "Date" || len(tuple) == 3) {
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
