package etf

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/testenv"
)

func pick[T any](random *rand.Rand, choices []T) T { return choices[random.IntN(len(choices))] }

// usualTerms has terms that fit each type. The types that aren't scalars change the offsets of the others.
var usualTerms = []struct {
	typ   reflect.Type
	terms []any
}{
	{reflect.TypeFor[bool](), []any{true, false}},
	{reflect.TypeFor[int](), []any{0, 255, 256, -1, math.MaxInt32, math.MinInt32}},
	{reflect.TypeFor[int64](), []any{7, -300, int64(math.MaxInt32 + 1), int64(math.MinInt64)}},
	{reflect.TypeFor[float64](), []any{0.0, math.Copysign(0, -1), 1.5, math.MaxFloat64, 3}},
	{reflect.TypeFor[string](), []any{"", "a", "\xff", strings.Repeat("é", 200), nil, Atom("ok"), List{97}}},
	{reflect.TypeFor[Atom](), []any{Atom(""), Atom("ok"), Atom("é"), nil, true, Atom(strings.Repeat("é", 200))}},
	{reflect.TypeFor[int8](), []any{-1, 1}},
	{reflect.TypeFor[*int](), []any{nil, 1}},
}

// transmit returns a list or a map as another node would receive it. The bytes after its tag may be missing or damaged.
func transmit(t *testing.T, random *rand.Rand, term any) Raw {
	atoms := table{max: pick(random, []int{0, 3, 255})}
	data, err := (&Encoder{Atoms: &atoms}).AppendTerm(nil, term)
	require.NoError(t, err)
	switch random.IntN(8) {
	case 0:
		data = data[:random.IntN(len(data))]
	case 1:
		data[1+random.IntN(len(data)-1)] = pick(random, []byte{0, 0x7f, 0xff, tagInteger, tagAtomCacheRef, tagBinary, tagNewFloat})
	}
	return (&Decoder{Atoms: atoms.boxed()}).Raw(data)
}

func requireSameEncoding(t *testing.T, direct, reflective any) {
	for _, size := range []int{0, 3, 255} {
		want, wantErr := (&Encoder{Atoms: &table{max: size}}).AppendTerm(nil, reflective)
		got, err := (&Encoder{Atoms: &table{max: size}}).AppendTerm(nil, direct)
		require.Equal(t, wantErr, err)
		require.Equal(t, want, got)
	}
}

// Reflection is used for fields with omitempty, for decoding arrays, and for encoding values that have no address.
func TestScalarsMatchReflection(t *testing.T) {
	for _, seed := range testenv.Seeds(t, 300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			termFor := func(terms []any) any {
				if random.IntN(20) == 0 {
					terms = pick(random, usualTerms).terms
				}
				return pick(random, terms)
			}
			compareStructs(t, random, termFor)
			compareLists(t, random, termFor)
		})
	}
}

func compareStructs(t *testing.T, random *rand.Rand, termFor func([]any) any) {
	var direct, reflective []reflect.StructField
	var term Map
	for i := range 1 + random.IntN(5) {
		usual := pick(random, usualTerms)
		name := fmt.Sprint("F", i)
		direct = append(direct, reflect.StructField{Name: name, Type: usual.typ})
		reflective = append(reflective, reflect.StructField{Name: name, Type: usual.typ, Tag: `etf:",omitempty"`})
		term = slices.Insert(term, random.IntN(i+1), Pair{Atom(snakeCase(name)), termFor(usual.terms)})
	}
	raw := transmit(t, random, term)
	got, want := reflect.New(reflect.StructOf(direct)), reflect.New(reflect.StructOf(reflective))
	err, wantErr := raw.Unmarshal(got.Interface()), raw.Unmarshal(want.Interface())
	require.Equal(t, strings.ReplaceAll(fmt.Sprint(wantErr), ` "etf:\",omitempty\""`, ""), fmt.Sprint(err))
	if errors.As(err, new(*DecodeError)) { // both may hold a NaN, which equals nothing
		return
	}
	require.Equal(t, want.Elem().Convert(got.Type().Elem()).Interface(), got.Elem().Interface())
	requireSameEncoding(t, got.Interface(), got.Elem().Interface())
}

func compareLists(t *testing.T, random *rand.Rand, termFor func([]any) any) {
	usual := pick(random, usualTerms)
	list := make(List, pick(random, []int{1, 2, 5, 200}))
	for i := range list {
		list[i] = pick(random, usual.terms)
	}
	list[random.IntN(len(list))] = termFor(usual.terms)
	raw := transmit(t, random, list)
	got := reflect.New(reflect.SliceOf(usual.typ))
	err := raw.Unmarshal(got.Interface())
	if err == nil {
		list = make(List, got.Elem().Len()) // the damage may have changed it
	}
	want := reflect.New(reflect.ArrayOf(len(list), usual.typ))
	wantErr := raw.Unmarshal(want.Interface())
	require.Equal(t, wantErr == nil, err == nil, "%v, %v", wantErr, err)
	if err == nil {
		require.Equal(t, want.Elem().Slice(0, len(list)).Interface(), got.Elem().Interface())
		requireSameEncoding(t, got.Interface(), want.Elem().Interface())
	}
}

func TestScalarsInEmbeddedStructs(t *testing.T) {
	type (
		inner struct {
			Small int8
			Name  string
		}
		Shared struct{ Score float64 }
		outer  struct {
			Active bool
			inner
			*Shared
			ID int
		}
	)
	const text = `#{active => true,small => 1,name => <<"a">>,score => 1.5,id => 2}`
	var got outer
	require.NoError(t, unmarshalText(t, text, &got))
	require.Equal(t, outer{true, inner{1, "a"}, &Shared{1.5}, 2}, got)
	require.Equal(t, text, Format(&got))

	_, err := Marshal([]float64{1, math.Inf(1)})
	require.ErrorContains(t, err, "[1]: +Inf can't be encoded")
}

// The positions of the fields outgrow a fieldSet's bits and the bytes of structInfo.byHash, and their keys outgrow an atom table.
func TestVeryWideStruct(t *testing.T) {
	fields := make([]reflect.StructField, 300)
	for i := range fields {
		fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: reflect.TypeFor[int](), Tag: `etf:",required"`}
	}
	sent := reflect.New(reflect.StructOf(fields))
	for i := range fields {
		sent.Elem().Field(i).SetInt(int64(i))
	}
	var raw Raw
	require.NoError(t, Convert([]any{sent.Interface(), sent.Interface()}, &raw))
	got := reflect.New(reflect.ArrayOf(2, sent.Type()))
	require.NoError(t, raw.Unmarshal(got.Interface()))
	for _, element := range got.Elem().Seq2() {
		require.Equal(t, sent.Interface(), element.Interface())
	}

	var term Map
	require.NoError(t, Convert(sent.Interface(), &term))
	require.ErrorContains(t, Convert(slices.Delete(term, 200, 201), sent.Interface()), "missing key f200")
}
