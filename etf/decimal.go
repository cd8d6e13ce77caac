package etf

import (
	"fmt"
	"math"
	"math/big"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

// Decimal is a decimal number in text form, such as "2.50" or "-1E+3". It is encoded as an Elixir Decimal, with
// trailing zeros preserved, and can be decoded from a Decimal, an integer, a float or a string. Use it for amounts of
// money, including in maps and results, and pass the text to a decimal library for arithmetic. A Decimal can have up
// to 150,000 digits and an exponent between -6144 and 6144.
type Decimal string

var decimalType = reflect.TypeFor[Decimal]()

func decodeDecimal(r *Reader, v reflect.Value) error {
	at := r.in.Offset()
	text, ok := r.decimal()
	if isLongNumber(text) {
		return errTooManyDigits(text)
	}
	if d, isDecimal := parseDecimal(text); !ok || !isDecimal || !d.inRange() {
		return r.mismatch(at, v.Type())
	}
	v.SetString(text)
	return nil
}

// decimal is like r.text, but also accepts a number.
func (r *Reader) decimal() (string, bool) {
	switch tag, _, _ := r.in.Peek2(); tag {
	case tagSmallInteger, tagInteger, tagSmallBig, tagLargeBig:
		return integerText(r.Term())
	case tagNewFloat:
		return Format(r.Term()), true
	}
	return r.text()
}

// isNumber reports whether the next term is a number or a Decimal.
func (r *Reader) isNumber() bool {
	switch tag, _, _ := r.in.Peek2(); tag {
	case tagSmallInteger, tagInteger, tagSmallBig, tagLargeBig, tagNewFloat:
		return true
	}
	module, _ := r.module()
	return module == moduleDecimal
}

// maxDecimalDigits limits the length of decimal numbers, because converting them to and from text takes more than
// linear time. PostgreSQL's numeric has up to 147,455 digits.
const maxDecimalDigits = 150_000

// isLongNumber reports whether text begins with a number longer than maxDecimalDigits. Signs and separators count as digits.
func isLongNumber(text string) bool {
	return len(text) > maxDecimalDigits && strings.TrimLeft(text[:maxDecimalDigits+1], "+-._/0123456789") == ""
}

func errTooManyDigits(text string) *ValueError {
	return valueErrorf("the number %.20s... has more than %d digits", text, maxDecimalDigits)
}

// integerText formats an integer. It returns false if the integer has more than about maxDecimalDigits digits.
func integerText(integer any) (string, bool) {
	if n, ok := integer.(*big.Int); ok && n.BitLen() > maxDecimalDigits*3322/1000 { // one decimal digit takes 3.322 bits
		return "", false
	}
	return Format(integer), true
}

// text formats d as Elixir's Decimal.to_string does.
func (d elixirDecimal) text() (string, bool) {
	text, ok := d.unsignedText()
	if !ok {
		return "", false
	}
	if d.Sign < 0 {
		text = "-" + text
	}
	return text, d.Struct == moduleDecimal
}

func (d elixirDecimal) unsignedText() (string, bool) {
	switch coef := d.Coef.(type) {
	case int64, *big.Int:
		digits, ok := integerText(coef)
		if !ok || digits[0] == '-' {
			return "", false
		}
		if d.Exp < math.MinInt32 || d.Exp > math.MaxInt32 {
			return "", false
		}
		return scientific(digits, d.Exp), true
	case Atom:
		switch coef {
		case "inf":
			return "Infinity", true
		case "NaN":
			return "NaN", true
		}
	}
	return "", false
}

// plain returns d without an exponent, unless the text would be very long.
func (d elixirDecimal) plain() (string, bool) {
	text, ok := d.text()
	if !strings.Contains(text, "E") || d.Exp > maxExponent || d.Exp < -maxExponent {
		return text, ok
	}
	digits := Format(d.Coef)
	if d.Exp > 0 {
		digits += strings.Repeat("0", d.Exp)
	} else {
		digits = fixed(digits, d.Exp)
	}
	if d.Sign < 0 {
		digits = "-" + digits
	}
	return digits, ok
}

// fixed returns the number digits * 10^exp with a decimal point. exp must be negative.
func fixed(digits string, exp int) string {
	digits = strings.Repeat("0", max(1-exp-len(digits), 0)) + digits
	return digits[:len(digits)+exp] + "." + digits[len(digits)+exp:]
}

// coefficient is implemented by shopspring's decimal.Decimal.
type coefficient interface {
	Coefficient() *big.Int
	Exponent() int32
}

// exactText formats a decimal number and keeps its trailing zeros, which shopspring/decimal's MarshalText would drop.
func exactText(v reflect.Value) (string, error) {
	if d, ok := v.Interface().(coefficient); ok {
		coef := d.Coefficient()
		exact := elixirDecimal{Struct: moduleDecimal, Sign: coef.Sign(), Coef: coef.Abs(coef), Exp: int(d.Exponent())}
		text, ok := exact.text()
		if !ok {
			return "", valueErrorf("the number has more than %d digits", maxDecimalDigits)
		}
		return text, nil
	}
	text, err := marshalText(v)
	return string(text), err
}

// scientific formats the number digits * 10^exp. It uses scientific notation only if exp is positive, or if the first digit
// would be more than six places after the decimal point.
func scientific(digits string, exp int) string {
	if exp == 0 {
		return digits
	}
	exponent := exp + len(digits) - 1 // of the first digit
	if exp < 0 && exponent >= -6 {
		return fixed(digits, exp)
	}
	if len(digits) > 1 {
		digits = digits[:1] + "." + digits[1:]
	}
	return fmt.Sprintf("%sE%+d", digits, exponent)
}

// decimalSyntax matches what Decimal.parse accepts.
var decimalSyntax = regexp.MustCompile(`(?i)^([+-]?)(?:(\d*)\.?(\d*)(?:e([+-]?\d{1,18}))?|(inf|infinity)|(nan))$`)

// maxExponent is the largest exponent that Elixir's Decimal.parse accepts. A number with a larger exponent can take a lot of
// memory when it is written out in full.
const maxExponent = 6144

// decimalParts is a parsed decimal number, whose absolute value is digits * 10^exp.
type decimalParts struct {
	isNegative bool
	digits     string
	exp        int
	special    Atom // inf or NaN; empty for finite numbers
}

// parseDecimal parses a decimal number in linear time.
func parseDecimal(text string) (d decimalParts, ok bool) {
	m := decimalSyntax.FindStringSubmatch(text)
	if m == nil {
		return d, false
	}
	sign, whole, fraction, exponent, infinity, nan := m[1], m[2], m[3], m[4], m[5], m[6]
	exp, _ := strconv.Atoi(exponent)
	exp = min(max(exp, -1e9), 1e9) // clamp to avoid overflow; a clamped exponent is still out of range
	d = decimalParts{isNegative: sign == "-", digits: whole + fraction, exp: exp - len(fraction)}
	switch {
	case infinity != "":
		d.special = "inf"
	case nan != "":
		d.special = "NaN"
	case d.digits == "":
		return decimalParts{}, false
	}
	return d, true
}

func (d decimalParts) inRange() bool { return d.exp <= maxExponent && d.exp >= -maxExponent }

// normalized returns d without leading or trailing zeros, so that equal numbers have equal parts.
func (d decimalParts) normalized() decimalParts {
	digits := strings.TrimRight(d.digits, "0")
	d.exp += len(d.digits) - len(digits)
	d.digits = strings.TrimLeft(digits, "0")
	if d.digits == "" && d.special != "inf" {
		return decimalParts{special: d.special}
	}
	return d
}

// differs reports whether a and b are both decimal numbers and have different values.
func differs(a, b string) bool {
	x, isNumber := parseDecimal(a)
	y, isOtherNumber := parseDecimal(b)
	return isNumber && isOtherNumber && x.normalized() != y.normalized()
}

func stringDecimal(v reflect.Value) (any, error) { return decimalOf(v.String()) }

// decimalOf parses text into an Elixir Decimal.
func decimalOf(text string) (any, error) {
	if isLongNumber(text) {
		return nil, errTooManyDigits(text)
	}
	parts, ok := parseDecimal(text)
	switch {
	case text == "":
		return nil, valueErrorf(`"" is not a decimal number; use a pointer for a Decimal that may be nil`)
	case !ok:
		return nil, valueErrorf("%.40q is not a decimal number", text)
	case !parts.inRange():
		return nil, valueErrorf("%.40q has an exponent beyond %d", text, maxExponent)
	}
	d := elixirDecimal{Struct: moduleDecimal, Sign: 1, Coef: parts.special, Exp: parts.exp}
	if parts.isNegative {
		d.Sign = -1
	}
	if parts.special == "" {
		d.Coef, _ = new(big.Int).SetString(parts.digits, 10)
	}
	return d, nil
}
