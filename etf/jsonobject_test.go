package etf

import (
	"encoding/json"
	"errors"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// maskedKey has a term for each value, but only one JSON.
type maskedKey[J any] struct{ ID int }

func (maskedKey[J]) MarshalJSON() ([]byte, error) { return json.Marshal(*new(J)) }

// Erlang closes the connection if it receives a map with a repeated key.
func TestJSONObjectRejectsKeysWithTheSameJSON(t *testing.T) {
	type withRest struct {
		_    struct{} `etf:"keys=string"`
		Name string
		Rest Map `etf:",rest"`
	}
	for _, in := range []any{
		map[maskedKey[string]]int{{1}: 1, {2}: 2},
		map[maskedKey[int]]int{{1}: 1, {2}: 2},
		map[maskedKey[bool]]int{{1}: 1, {2}: 2},
		map[string]any{"a": []Map{{{apiToken("a"), 1}, {"b", 2}, {"[redacted]", 3}}}},
		withRest{Rest: Map{{json.RawMessage(`"name"`), 1}}},
	} {
		_, err := JSONObject(in)
		require.ErrorContains(t, err, "duplicate key", "%T", in)
	}
}

func TestJSONObjectChecksKeysBeyondTheAtomTable(t *testing.T) {
	var m Map
	for i := range 300 {
		m = append(m, Pair{Atom("key" + strconv.Itoa(i)), Atom("value")})
	}
	raw, err := JSONObject(m)
	require.NoError(t, err)
	require.True(t, Equal(m, raw))
	_, err = JSONObject(append(m, Pair{Atom("user"), Map{{structKey, Atom("Elixir.User")}}}))
	require.ErrorContains(t, err, "user: the struct 'Elixir.User' may have no JSON representation")
}

func TestImproperListWithProperTailIsProper(t *testing.T) {
	var raw Raw
	require.NoError(t, Convert([]int{2, 3}, &raw))
	for _, tail := range []any{
		List{2, 3}, []any{2, 3}, []int{2, 3}, &[2]int{2, 3}, raw, ImproperList{List{2}, []int{3}}, ImproperList{Tail: []int{2, 3}},
	} {
		payload, err := JSONObject(struct{ List any }{ImproperList{List{1}, tail}})
		require.NoError(t, err, "%#v", tail)
		var got struct{ List []int }
		require.NoError(t, payload.Unmarshal(&got), "%#v", tail)
		require.Equal(t, []int{1, 2, 3}, got.List)
	}
	_, err := JSONObject(struct{ List any }{ImproperList{List{1}, 2}})
	require.ErrorContains(t, err, "[1|2] has no JSON representation")

	e := Encoder{SpliceFrom: 1}
	data, err := e.AppendTerm(nil, ImproperList{List{"a"}, []string{"b"}})
	require.NoError(t, err)
	want := Encoder{SpliceFrom: 1}
	proper, err := want.AppendTerm(nil, []string{"a", "b"})
	require.NoError(t, err)
	require.Equal(t, proper, data)
	require.Equal(t, want.Spliced, e.Spliced)
}

// An interface hides the type of a value, so that JSONObject has to check its term.
func TestCheckingTheTypeAgreesWithCheckingTheTerm(t *testing.T) {
	type (
		item struct {
			Name string
			Tags []Atom
			Next *item
		}
		point struct {
			_ struct{} `etf:"tuple"`
			X int
		}
		user struct {
			_ struct{} `etf:"struct=User"`
		}
		converted struct {
			Day    time.Time `etf:",date"`
			Status string    `etf:",atom"`
			Price  string    `etf:",decimal"`
		}
		calendar struct {
			At time.Time `etf:",calendar"`
		}
		duration struct {
			Took time.Duration `etf:",duration"`
		}
		set struct {
			IDs []int `etf:",mapset"`
		}
		keywords struct {
			Item item `etf:",keyword"`
		}
		module struct {
			Module Atom `etf:"__struct__"`
		}
	)
	now := time.Now()
	for _, tt := range []struct {
		in              any
		byType, isValid bool
	}{
		{&item{"a", []Atom{"b"}, &item{}}, true, true},
		{item{Next: &item{Name: "\xff"}}, true, false},
		{struct{ Names []string }{[]string{"a", "\xff"}}, true, false},
		{struct{ At time.Time }{now}, true, true},
		{struct{ Price Decimal }{"2.50"}, true, true},
		{converted{now, "new", "2.50"}, true, true},
		{struct{ Data []byte }{[]byte{0xff}}, false, false},
		{struct{ Point point }{}, false, false},
		{struct{ User user }{}, false, false},
		{struct{ Module module }{module{"Elixir.User"}}, false, false},
		{struct{ ByFloat map[float64]int }{map[float64]int{1.5: 1}}, false, false},
		{struct{ Err error }{errors.New("a")}, false, false},
		{struct{ Owner PID }{PID{Node: "a@b"}}, false, false},
		{calendar{now}, false, false},
		{duration{time.Second}, false, false},
		{set{}, false, false},
		{keywords{}, false, false},
	} {
		require.Equal(t, tt.byType, isAlwaysJSON(reflect.TypeOf(tt.in)), "%T", tt.in)
		_, err := JSONObject(tt.in)
		_, termErr := JSONObject(struct{ Value any }{tt.in})
		require.Equal(t, tt.isValid, err == nil, "%T: %v", tt.in, err)
		require.Equal(t, tt.isValid, termErr == nil, "%T: %v", tt.in, termErr)
		if err != nil {
			require.Equal(t, strings.Replace(termErr.Error(), "value.", "", 1), err.Error())
		}
	}
}
