package etf

import (
	"encoding/json"
	"strconv"
	"testing"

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
