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
