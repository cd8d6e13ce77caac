package serve

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"math/big"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/samber/mo"
	"github.com/shopspring/decimal"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/gofeaturespb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/apipb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/sourcecontextpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/typepb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/integration/serve/opaquepb"
)

// The tests in this file check that values of third-party types either convert without loss or cause an error. They don't
// need Erlang.

// pgTypes has a value of each type in pgtype that holds data. TestPgtypeListIsComplete checks that the list is complete.
var pgTypes = []any{
	pgtype.Array[pgtype.Int4]{}, pgtype.ArrayDimension{}, pgtype.Bits{}, pgtype.Bool{}, pgtype.BoundType(0), pgtype.Box{},
	pgtype.Circle{}, pgtype.Date{}, pgtype.DriverBytes{}, pgtype.FlatArray[pgtype.Text]{}, pgtype.Float4{}, pgtype.Float8{},
	pgtype.Hstore{}, pgtype.InfinityModifier(0), pgtype.Int2{}, pgtype.Int4{}, pgtype.Int8{}, pgtype.Interval{}, pgtype.Line{},
	pgtype.Lseg{}, pgtype.Multirange[pgtype.Range[pgtype.Int8]]{}, pgtype.Numeric{}, pgtype.Path{}, pgtype.Point{},
	pgtype.Polygon{}, pgtype.PreallocBytes{}, pgtype.Range[pgtype.Int4]{}, pgtype.Range[pgtype.Numeric]{},
	pgtype.Range[pgtype.Date]{}, pgtype.Range[pgtype.Timestamptz]{}, pgtype.Text{}, pgtype.TID{}, pgtype.Time{},
	pgtype.Timestamp{}, pgtype.Timestamptz{}, pgtype.TSVector{}, pgtype.TSVectorLexeme{}, pgtype.TSVectorPosition{},
	pgtype.TSVectorWeight(0), pgtype.Uint32{}, pgtype.Uint64{}, pgtype.UndecodedBytes{}, pgtype.UUID{}, pgtype.Vec2{},
}

// protoTypes lists the well-known protobuf types, and one message type that uses protobuf's Opaque API.
var protoTypes = []proto.Message{
	&anypb.Any{}, &apipb.Api{}, &apipb.Method{}, &apipb.Mixin{}, &durationpb.Duration{}, &emptypb.Empty{},
	&fieldmaskpb.FieldMask{}, &sourcecontextpb.SourceContext{}, &structpb.Struct{}, &structpb.Value{}, &structpb.ListValue{},
	&timestamppb.Timestamp{}, &typepb.Type{}, &typepb.Field{}, &typepb.Enum{}, &typepb.EnumValue{}, &typepb.Option{},
	&wrapperspb.BoolValue{}, &wrapperspb.BytesValue{}, &wrapperspb.DoubleValue{}, &wrapperspb.FloatValue{},
	&wrapperspb.Int32Value{}, &wrapperspb.Int64Value{}, &wrapperspb.StringValue{}, &wrapperspb.UInt32Value{},
	&wrapperspb.UInt64Value{}, &opaquepb.Order{},
}

// TestPgtypeListIsComplete fails if a new version of pgx has a type that pgTypes lacks.
func TestPgtypeListIsComplete(t *testing.T) {
	t.Parallel()
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", "github.com/jackc/pgx/v5/pgtype").Output()
	require.NoError(t, err)
	files, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), "*.go"))
	require.NoError(t, err)
	listed := map[string]bool{"Map": true, "Type": true} // these two describe codecs and hold no data
	for _, v := range pgTypes {
		name, _, _ := strings.Cut(reflect.TypeOf(v).Name(), "[")
		listed[name] = true
	}
	found := 0
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.TypeSpec)
			if !ok || !spec.Name.IsExported() {
				continue
			}
			_, isInterface := spec.Type.(*ast.InterfaceType)
			_, isFunc := spec.Type.(*ast.FuncType)
			name := spec.Name.Name
			if !isInterface && !isFunc && !strings.HasSuffix(name, "Codec") && !strings.HasPrefix(name, "Composite") {
				found++
				require.True(t, listed[name], "add pgtype.%s to pgTypes", name)
			}
		}
	}
	require.Greater(t, found, 30)
}

// generator makes random values. Times are whole microseconds and durations are whole milliseconds, because docs/types.md
// says that finer precision is truncated.
type generator struct{ *rand.Rand }

func newGenerator(t *testing.T) (g generator, rounds int) {
	rounds = 200
	if needs.Asked("all") {
		rounds = 5000
	}
	return generator{rand.New(rand.NewPCG(harness.Seed(t), 0))}, rounds
}

func pick[T any](g generator, values ...T) T { return values[g.IntN(len(values))] }

func (g generator) int64() int64 {
	return pick(g, 0, 1, -1, math.MaxInt64, math.MinInt64, g.Int64N(1000), g.Int64N(86400e6), int64(g.Uint64())>>g.IntN(64))
}

func (g generator) float() float64 {
	return pick(g, 0, 1.5, 0.1, g.NormFloat64(), g.NormFloat64()*1e30, g.NormFloat64()/1e30, float64(g.int64()), math.Inf(1))
}

func (g generator) text() string {
	return pick(g, "", "a", "nil", "größe", "12", "x y\n", fmt.Sprint(g.int64()))
}

func (g generator) time() time.Time {
	at := time.UnixMicro(g.Int64N(6000e14) - 3000e14) // the years -7500 to 11400
	at = pick(g, at, at, time.UnixMicro(g.Int64N(4e15)), time.Time{}, time.Unix(0, 0))
	return at.In(pick(g, time.UTC, time.FixedZone("", 3600*(g.IntN(24)-12))))
}

// fill sets v to a random value that pgx could have read from a database.
func (g generator) fill(v reflect.Value) {
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		*p = g.time()
		return
	case *big.Int:
		p.Mul(big.NewInt(g.int64()), big.NewInt(pick(g, 1, 10, g.int64())))
		return
	case *pgtype.Numeric:
		*p = pgtype.Numeric{Int: new(big.Int), Exp: g.Int32N(80) - 60, Valid: true}
		g.fill(reflect.ValueOf(p.Int).Elem())
		*p = pick(g, *p, *p, *p, *p, pgtype.Numeric{}, pgtype.Numeric{NaN: true, Valid: true},
			pgtype.Numeric{InfinityModifier: pgtype.NegativeInfinity, Valid: true})
		return
	case *pgtype.InfinityModifier:
		*p = pick(g, 0, 0, 0, 0, 0, 0, pgtype.Infinity, pgtype.NegativeInfinity)
		return
	case *pgtype.BoundType:
		*p = pick(g, pgtype.Inclusive, pgtype.Inclusive, pgtype.Exclusive, pgtype.Exclusive, pgtype.Unbounded, pgtype.Empty)
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(g.IntN(6) > 0)
	case reflect.String:
		v.SetString(g.text())
	case reflect.Float32, reflect.Float64:
		v.SetFloat(g.float())
	case reflect.Pointer:
		if g.IntN(4) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			g.fill(v.Elem())
		}
	case reflect.Slice:
		n := g.IntN(4)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			g.fill(v.Index(i))
		}
		if v.Kind() == reflect.Slice && g.IntN(5) == 0 {
			v.SetZero()
		}
	case reflect.Map:
		if g.IntN(5) == 0 {
			return
		}
		v.Set(reflect.MakeMap(v.Type()))
		for range g.IntN(4) {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			g.fill(key)
			g.fill(value)
			v.SetMapIndex(key, value)
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			g.fill(field)
		}
	default:
		if v.CanInt() {
			v.SetInt(g.int64())
		} else {
			v.SetUint(uint64(g.int64()))
		}
	}
}

// meaning returns what PostgreSQL would store for a value. It ignores what pgx ignores, such as the fields of a NULL.
func meaning(v reflect.Value) string {
	if v.Kind() == reflect.Struct {
		if valid := v.FieldByName("Valid"); valid.IsValid() && !valid.Bool() {
			return "NULL"
		}
		if infinity := v.FieldByName("InfinityModifier"); infinity.IsValid() && !infinity.IsZero() {
			return fmt.Sprint(infinity)
		}
	}
	switch x := v.Interface().(type) {
	case pgtype.Date:
		return x.Time.Format(time.DateOnly)
	case pgtype.Timestamp:
		return x.Time.Format("2006-01-02 15:04:05.999999999")
	case time.Time:
		return x.UTC().String()
	case pgtype.Numeric:
		if x.NaN {
			return "NaN"
		}
		return decimal.NewFromBigInt(x.Int, x.Exp).String()
	case pgtype.RangeValuer:
		lower, upper := x.BoundTypes()
		text := fmt.Sprint(lower, upper)
		for i, kind := range []pgtype.BoundType{lower, upper} {
			if kind == pgtype.Inclusive || kind == pgtype.Exclusive {
				text += " " + meaning(v.Field(i))
			}
		}
		return text
	}
	if (v.Kind() == reflect.Map || v.Kind() == reflect.Slice) && v.IsNil() && v.NumMethod() > 0 {
		return "NULL" // named types such as Hstore use nil for NULL
	}
	var parts []string
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return "NULL"
		}
		return meaning(v.Elem())
	case reflect.Struct:
		for _, field := range v.Fields() {
			parts = append(parts, meaning(field))
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			parts = append(parts, meaning(v.Index(i)))
		}
	case reflect.Map:
		byKey := map[string]string{}
		for key, value := range v.Seq2() {
			byKey[key.String()] = meaning(value)
		}
		return fmt.Sprintf("%q", byKey)
	default:
		return fmt.Sprintf("%#v", v.Interface())
	}
	return "(" + strings.Join(parts, ",") + ")"
}

// withTag returns a struct type with one field, V, that has type t and the given etf tag options.
func withTag(t reflect.Type, options string) reflect.Type {
	return reflect.StructOf([]reflect.StructField{{Name: "V", Type: t, Tag: reflect.StructTag(`etf:",` + options + `"`)}})
}

// roundTrip encodes in and decodes it into out.
func roundTrip(in, out any) error {
	data, err := etf.Marshal(in)
	if err != nil {
		return err
	}
	return etf.Unmarshal(data, out)
}

// The test tries each type with every tag option that is valid for it and isn't meant to discard data.
func TestPgtypeValuesRoundTripOrFail(t *testing.T) {
	t.Parallel()
	g, rounds := newGenerator(t)
	for _, example := range pgTypes {
		for _, options := range []string{"", "postgrex", "postgrex,decimal", "duration", "time"} {
			typ := withTag(reflect.TypeOf(example), options)
			_, isTimeOfDay := example.(pgtype.Time)
			if options != "" && etf.CheckType(typ) != nil || options == "time" && !isTimeOfDay {
				continue
			}
			require.NoError(t, etf.CheckMarshal(typ))
			require.NoError(t, etf.CheckUnmarshal(typ))
			arrived, nulls := 0, 0
			for range rounds {
				in, out := reflect.New(typ).Elem(), reflect.New(typ)
				g.fill(in)
				if meaning(in.Field(0)) == "NULL" {
					nulls++
				}
				if roundTrip(in.Interface(), out.Interface()) == nil {
					arrived++
					require.Equal(t, meaning(in), meaning(out.Elem()), "%v: %+v", typ, in)
				}
			}
			if _, isUUID := example.(pgtype.UUID); isUUID && options == "postgrex,decimal" {
				require.Equal(t, nulls, arrived, "no UUID is a decimal number, so only NULL arrives")
			} else {
				require.Greater(t, arrived, rounds/10, "%v is hardly usable", typ)
			}
		}
	}
}

// message sets random fields of m.
func (g generator) message(m protoreflect.Message, depth int) protoreflect.Message {
	switch p := m.Interface().(type) {
	case *timestamppb.Timestamp:
		proto.Merge(p, timestamppb.New(g.time()))
		return m
	case *durationpb.Duration:
		p.Seconds = pick(g, g.Int64N(1e6), g.Int64N(315e9)) // up to 10,000 years
		p.Nanos = g.Int32N(1000) * 1e6
		return m
	}
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		if g.IntN(3) == 0 || depth == 0 && f.Message() != nil {
			continue
		}
		switch {
		case f.IsMap():
			entries := m.Mutable(f).Map()
			entries.Set(g.field(f.MapKey(), nil, 0).MapKey(), g.field(f.MapValue(), entries.NewValue, depth))
		case f.IsList():
			list := m.Mutable(f).List()
			for range g.IntN(3) {
				list.Append(g.field(f, list.NewElement, depth))
			}
		default:
			m.Set(f, g.field(f, func() protoreflect.Value { return m.NewField(f) }, depth))
		}
	}
	return m
}

// field returns a random value for f. The function empty must return an empty value of the field's type.
func (g generator) field(f protoreflect.FieldDescriptor, empty func() protoreflect.Value, depth int) protoreflect.Value {
	switch f.Kind() {
	case protoreflect.MessageKind:
		return protoreflect.ValueOf(g.message(empty().Message(), max(depth-1, 0)))
	case protoreflect.StringKind:
		return protoreflect.ValueOf(g.text())
	case protoreflect.BytesKind:
		return protoreflect.ValueOf([]byte(g.text()))
	}
	v := reflect.New(reflect.TypeOf(empty().Interface())).Elem()
	g.fill(v)
	return protoreflect.ValueOf(v.Interface())
}

func TestProtobufMessagesRoundTripOrFail(t *testing.T) {
	t.Parallel()
	g, rounds := newGenerator(t)
	for _, example := range protoTypes {
		require.NoError(t, etf.CheckMarshal(reflect.TypeOf(example)))
		require.NoError(t, etf.CheckUnmarshal(reflect.TypeOf(example)))
		arrived := 0
		for range rounds {
			in, out := g.message(example.ProtoReflect().New(), 3).Interface(), example.ProtoReflect().New().Interface()
			if roundTrip(in, etf.DisallowUnknownFields(out)) == nil {
				arrived++
				require.True(t, proto.Equal(in, out), "%T: %v arrives as %v", in, in, out)
			}
		}
		require.Greater(t, arrived, rounds/10, "%T is hardly usable", example)
	}
}

func elixirStruct(module string, keysAndValues ...any) etf.Map {
	m := etf.Map{{Key: gen.Atom("__struct__"), Value: gen.Atom("Elixir." + module)}}
	for _, pair := range etf.Keyword(keysAndValues...) {
		m = append(m, etf.Pair{Key: pair.(etf.Tuple)[0], Value: pair.(etf.Tuple)[1]})
	}
	return m
}

// ectoValues returns, for each column type, a function that builds the value that Ecto and Postgrex would load. Different
// arguments produce different values.
func ectoValues() map[string]func(n int64) any {
	point := func(n int64) any { return elixirStruct("Postgrex.Point", "x", 1.5, "y", float64(n%1e6)) }
	iso := gen.Atom("Elixir.Calendar.ISO")
	span := func(lower, upper any) any {
		return elixirStruct("Postgrex.Range", "lower", lower, "upper", upper, "lower_inclusive", true, "upper_inclusive", false)
	}
	date := func(n int64) any {
		return elixirStruct("Date", "calendar", iso, "year", n%9999+1, "month", 2, "day", 3)
	}
	number := func(n int64) any { return etf.Decimal(fmt.Sprintf("1234567890123456789012.%d1", n)) }
	return map[string]func(n int64) any{
		"integer":  func(n int64) any { return n % 30000 },
		"float":    func(n int64) any { return float64(n%1e6) + 0.5 },
		"text":     func(n int64) any { return fmt.Sprint("text ", n) },
		"16 bytes": func(n int64) any { return fmt.Sprintf("%16x", n) },
		"uuid":     func(n int64) any { return fmt.Sprintf("c56a4180-65aa-42ec-a945-%012x", n%1e12) },
		"list":     func(n int64) any { return []int64{1000, n % 30000} },
		"map":      func(n int64) any { return map[string]any{"some key": fmt.Sprint(n)} },
		"keywords": func(n int64) any { return etf.Keyword("some_key", fmt.Sprint(n)) },
		"decimal":  number,
		"date":     date,
		"datetime": func(n int64) any { return time.UnixMicro(n % 4e15) },
		"time": func(n int64) any {
			return elixirStruct("Time", "calendar", iso, "hour", 4, "minute", 5, "second", 6, "microsecond", etf.Tuple{n % 1e6, 6})
		},
		"duration": func(n int64) any { return elixirStruct("Duration", "day", 1, "second", n%1e9) },
		"months":   func(n int64) any { return elixirStruct("Duration", "year", n%1e6+1) },
		"interval": func(n int64) any {
			return elixirStruct("Postgrex.Interval", "months", 1, "days", 2, "secs", n%1e9, "microsecs", 0)
		},
		"int4range":  func(n int64) any { return span(1, n%1e9) },
		"numrange":   func(n int64) any { return span(number(n), gen.Atom("unbound")) },
		"daterange":  func(n int64) any { return span(date(0), date(n)) },
		"multirange": func(n int64) any { return elixirStruct("Postgrex.Multirange", "ranges", etf.List{span(1, n)}) },
		"point":      point,
		"line":       func(n int64) any { return elixirStruct("Postgrex.Line", "a", 1.0, "b", 2.0, "c", float64(n%1e6)) },
		"lseg":       func(n int64) any { return elixirStruct("Postgrex.LineSegment", "point1", point(0), "point2", point(n)) },
		"box": func(n int64) any {
			return elixirStruct("Postgrex.Box", "upper_right", point(n), "bottom_left", point(0))
		},
		"path":    func(n int64) any { return elixirStruct("Postgrex.Path", "open", true, "points", etf.List{point(n)}) },
		"polygon": func(n int64) any { return elixirStruct("Postgrex.Polygon", "vertices", etf.List{point(n)}) },
		"circle":  func(n int64) any { return elixirStruct("Postgrex.Circle", "center", point(n), "radius", 1.0) },
		"inet":    func(n int64) any { return elixirStruct("Postgrex.INET", "address", etf.Tuple{10, 0, 0, n % 256}) },
		"tid":     func(n int64) any { return etf.Tuple{n % 1e6, 1} },
		"bits":    func(n int64) any { return etf.BitString{Bytes: []byte{byte(n), 128}, Bits: 1} },
		"tsvector": func(n int64) any {
			return etf.List{elixirStruct("Postgrex.Lexeme", "word", "a", "positions", etf.List{etf.Tuple{n%1000 + 1, nil}})}
		},
	}
}

// The test decodes Ecto's value for each column type into each pgtype and protobuf type. A type may reject a value. If it
// accepts two different values, they must remain different, must not become NULL, and must survive another round trip.
func TestEctoValuesDecodeLosslesslyOrFail(t *testing.T) {
	t.Parallel()
	g, rounds := newGenerator(t)
	var types []reflect.Type
	for _, v := range pgTypes {
		switch v.(type) {
		case pgtype.ArrayDimension, pgtype.TSVectorLexeme, pgtype.TSVectorPosition, pgtype.Vec2, pgtype.BoundType:
		default: // skip the types above, which are only parts of other types and ignore unknown keys like any struct
			types = append(types, reflect.TypeOf(v))
		}
	}
	for _, m := range protoTypes {
		types = append(types, reflect.TypeOf(m).Elem())
	}
	describe := func(p reflect.Value) string {
		if m, ok := p.Interface().(proto.Message); ok {
			return fmt.Sprint(m)
		}
		return meaning(p.Elem())
	}
	accepted := map[string]bool{}
	for range rounds / 20 {
		n := g.Int64N(math.MaxInt64 - 1)
		for name, value := range ectoValues() {
			for _, typ := range types {
				a, b, again := reflect.New(typ), reflect.New(typ), reflect.New(typ)
				if roundTrip(value(n), a.Interface()) != nil || roundTrip(value(n+1), b.Interface()) != nil {
					continue
				}
				about := fmt.Sprintf("%s in %v", name, typ)
				accepted[name+" in "+strings.Split(typ.String(), "[")[0]] = true
				require.NotEqual(t, describe(a), describe(b), about)
				require.NotEqual(t, "NULL", describe(a), about)
				if roundTrip(a.Interface(), again.Interface()) == nil {
					require.Equal(t, describe(a), describe(again), about)
				}
			}
		}
	}
	for _, pair := range []string{
		"interval in pgtype.Interval", "duration in pgtype.Interval", "months in pgtype.Interval", "time in pgtype.Time",
		"int4range in pgtype.Range", "numrange in pgtype.Range", "daterange in pgtype.Range", "decimal in pgtype.Numeric",
		"uuid in pgtype.UUID", "date in pgtype.Date", "point in pgtype.Point", "datetime in timestamppb.Timestamp",
	} {
		require.True(t, accepted[pair], "%s is refused", pair)
	}
	require.False(t, accepted["16 bytes in pgtype.UUID"])
}

// This test covers conversions in which a round trip wouldn't reveal a mistake.
func TestLibraryTypesConvertCorrectlyInEdgeCases(t *testing.T) {
	t.Parallel()
	var interval pgtype.Interval
	require.NoError(t, etf.Convert(elixirStruct("Duration", "year", 1, "month", 2, "week", 1, "day", -1, "hour", 1,
		"minute", 1, "second", 1, "microsecond", etf.Tuple{-5, 6}), &interval))
	require.Equal(t, pgtype.Interval{Months: 14, Days: 6, Microseconds: 3661e6 - 5, Valid: true}, interval)
	require.Equal(t, "%{days: 6, microseconds: 3660999995, months: 14, valid: true}", etf.FormatElixir(interval, 100))
	for _, key := range []string{"months", "days", "secs"} {
		require.ErrorContains(t, etf.Convert(elixirStruct("Postgrex.Interval", key, 1<<62), &interval), "is too long")
	}

	var price struct {
		V mo.Option[decimal.Decimal] `etf:",decimal"`
	}
	in := map[gen.Atom]etf.Decimal{"v": "12.50"}
	require.NoError(t, etf.Convert(in, &price))
	require.Equal(t, etf.Format(in), etf.Format(price))

	type named struct {
		pgtype.Date
		Name string
	}
	require.Equal(t, `%{date: nil, name: "a"}`, etf.FormatElixir(named{Name: "a"}, 100), "Value of Date ignores Name")

	both := map[string]any{"card": "a", "voucher": 1}
	require.ErrorContains(t, etf.Convert(both, new(opaquepb.Order)), "same oneof")
	both = map[string]any{"kind": map[string]any{"bool_value": true, "number_value": 1}}
	require.ErrorContains(t, etf.Convert(both, new(structpb.Value)), "only one key")
	require.Equal(t, "%{kind: %{bool_value: true}}", etf.FormatElixir(structpb.NewBoolValue(true), 100))

	extended := &descriptorpb.FeatureSet{}
	proto.SetExtension(extended, gofeaturespb.E_Go, &gofeaturespb.GoFeatures{})
	_, err := etf.Marshal(extended)
	require.ErrorContains(t, err, "has extensions")

	var specs etf.Specs
	require.True(t, specs.Of(reflect.TypeFor[pgtype.Hstore]()).Nullable)
	require.Equal(t, "order", specs.Of(reflect.TypeFor[*opaquepb.Order]()).Name, "it contains itself")
}

// FuzzLibraries checks that decoding arbitrary data into the library types neither panics nor hangs.
func FuzzLibraries(f *testing.F) {
	for _, value := range ectoValues() {
		data, err := etf.Marshal(value(7))
		require.NoError(f, err)
		f.Add(data)
	}
	f.Add([]byte{etf.Version, 116, 255, 255, 255, 255}) // a map header that claims four billion pairs
	var types []reflect.Type
	for _, v := range pgTypes {
		types = append(types, reflect.TypeOf(v))
	}
	for _, m := range protoTypes {
		types = append(types, reflect.TypeOf(m))
	}
	for _, l := range libraries {
		types = append(types, reflect.TypeOf(l.target).Elem().Field(0).Type)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var term any
		invalid := etf.Unmarshal(data, &term)
		for _, typ := range types {
			err := etf.Unmarshal(data, reflect.New(typ).Interface())
			if _, endsConnection := err.(*etf.DecodeError); endsConnection && invalid == nil {
				t.Fatalf("%v: %v, but the data is valid", typ, err)
			}
		}
	})
}
