package etf

import (
	"encoding/json"
	"reflect"

	"gonode/internal/util/safe"
)

// FromJSON returns a target for [Unmarshal], [Convert] and remote calls that reads what [Encoder.ForJSON] has written into
// the value that v points to. A type with a MarshalJSON method is read by encoding/json, provided that the method then writes
// the same JSON again. Any other term is decoded as usual.
func FromJSON(v any) any { return &jsonTarget{v} }

type jsonTarget struct{ value any }

// acceptOwnJSON wraps decode so that it implements FromJSON for the type t.
func acceptOwnJSON(t reflect.Type, decode decodeFunc) decodeFunc {
	if !hasOwnJSON(t) {
		return decode
	}
	return func(r *Reader, v reflect.Value) error {
		if !r.fromJSON {
			return decode(r, v)
		}
		start := *r
		if text, ok := jsonText(r.keptTerm()); ok && r.in.Err() == nil && isJSONOf(t, text) {
			return json.Unmarshal(text, v.Addr().Interface())
		}
		*r = start
		return decode(r, v)
	}
}

func jsonText(term any) (text []byte, ok bool) {
	plain, err := Plain(term)
	if err != nil || plain == nil {
		return nil, false
	}
	text, err = json.Marshal(plain)
	return text, err == nil
}

// isJSONOf reports whether text is the JSON of a value of type t, rather than an Erlang node's own form of that value.
func isJSONOf(t reflect.Type, text []byte) bool {
	var again []byte
	err := safe.Recover(func() (err error) {
		value := reflect.New(t).Interface()
		if err = json.Unmarshal(text, value); err == nil {
			again, err = json.Marshal(value)
		}
		return err
	})
	var before, after any
	if err != nil || json.Unmarshal(text, &before) != nil || json.Unmarshal(again, &after) != nil {
		return false
	}
	return reflect.DeepEqual(before, after)
}
