package elixir

import (
	"slices"

	"ergo.services/ergo/gen"

	"gonode/etf"
)

// Any represents the wildcard _ in a parsed term. See Match.
type Any struct{}

// MarshalETF implements etf.Marshaler.
func (Any) MarshalETF() (any, error) { return gen.Atom("_"), nil }

// ElixirSyntax returns the text that Format prints.
func (Any) ElixirSyntax() string { return "_" }

// Match reports whether a term matches a pattern returned by Parse. The wildcard _ matches any value. A map only matches a
// map with the same keys.
func Match(want, got any) bool {
	switch want := want.(type) {
	case Any:
		return true
	case etf.Tuple:
		got, ok := got.(etf.Tuple)
		return ok && slices.EqualFunc(want, got, Match)
	case etf.List:
		got, ok := got.(etf.List)
		return ok && slices.EqualFunc(want, got, Match)
	case etf.Map:
		got, ok := got.(etf.Map)
		return ok && matchMap(want, got)
	}
	return etf.Equal(want, got)
}

func matchMap(want, got etf.Map) bool {
	if len(want) != len(got) {
		return false
	}
	values := make(map[etf.Key]any, len(got))
	for _, p := range got {
		values[etf.KeyOf(p.Key)] = p.Value
	}
	for _, p := range want {
		value, ok := values[etf.KeyOf(p.Key)]
		if !ok || !Match(p.Value, value) {
			return false
		}
	}
	return true
}
