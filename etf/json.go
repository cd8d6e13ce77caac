package etf

import (
	"bytes"
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"math/big"
	"reflect"
	"strconv"
	"strings"
)

var (
	jsonMarshalerType   = reflect.TypeFor[json.Marshaler]()
	jsonUnmarshalerType = reflect.TypeFor[json.Unmarshaler]()
	jsonNumberType      = reflect.TypeFor[json.Number]()
	rawJSONType         = reflect.TypeFor[json.RawMessage]()
)

// successors maps a method to the newer one that encoding/json calls instead, if a type has it.
var successors = map[reflect.Type]reflect.Type{
	jsonMarshalerType:   reflect.TypeFor[jsonv2.MarshalerTo](),
	jsonUnmarshalerType: reflect.TypeFor[jsonv2.UnmarshalerFrom](),
	textMarshalerType:   reflect.TypeFor[encoding.TextAppender](),
}

// jsonMethod returns the method of t that encoding/json calls in the role of method. That may be a newer one,
// such as MarshalJSONTo for MarshalJSON. Methods are given as interface types.
func jsonMethod(t, method reflect.Type) reflect.Type {
	if newer := successors[method]; newer != nil && t.Implements(newer) {
		return newer
	}
	return method
}

// hasJSONMethod reports whether t has method, or the newer one that encoding/json calls instead.
func hasJSONMethod(t, method reflect.Type) bool { return t.Implements(jsonMethod(t, method)) }

// encodeJSONNumber appends a json.Number. A number without a fraction or exponent becomes an integer. Any other number
// becomes a float, or a Decimal if a float would lose digits.
func encodeJSONNumber(e *Encoder, dst []byte, v reflect.Value, depth int) ([]byte, error) {
	text := v.String()
	if text == "" { // as in encoding/json
		return appendInt(dst, 0), nil
	}
	if isLongNumber(text) {
		return dst, errTooManyDigits(text)
	}
	if d, ok := parseDecimal(text); !ok || d.special != "" {
		return dst, valueErrorf("%.40q is not a number", text)
	}
	if !strings.ContainsAny(text, ".eE") {
		n, _ := new(big.Int).SetString(text, 10)
		return e.bigInt(dst, n)
	}
	if f, err := strconv.ParseFloat(text, 64); err == nil && !differs(text, strconv.FormatFloat(f, 'e', -1, 64)) {
		return e.float(dst, f)
	}
	if e.ForJSON { // a Decimal would become a JSON string anyway, and the peer may lack the Decimal library
		return e.text(dst, text)
	}
	return e.append(dst, Decimal(text), depth)
}

// decodeJSONNumber is like decodeDecimal, but decodes nil and the empty string as the zero value.
func decodeJSONNumber(r *Reader, v reflect.Value) error {
	start := *r
	var text string
	if r.into(&text) == nil && text == "" {
		v.SetZero()
		return nil
	}
	*r = start
	return decodeDecimal(r, v)
}

// encodeRawJSON appends a json.RawMessage as text. With Encoder.ForJSON, it appends the parsed value instead.
func encodeRawJSON(e *Encoder, dst []byte, v reflect.Value, depth int) ([]byte, error) {
	text := v.Bytes()
	if !e.ForJSON {
		return appendBinary(dst, text)
	}
	if len(text) == 0 {
		return e.append(dst, nil, depth)
	}
	if !json.Valid(text) {
		return appendBinary(dst, text)
	}
	return appendJSON(e, dst, text, depth)
}

// appendJSON appends the term that corresponds to JSON text, without rounding its numbers.
func appendJSON(e *Encoder, dst, text []byte, depth int) ([]byte, error) {
	var value any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&value); err != nil {
		return dst, &ValueError{What: "invalid JSON", Err: err}
	}
	return e.append(dst, value, depth)
}
